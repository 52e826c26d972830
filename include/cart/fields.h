/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** From a list of fields to a struct and the function that encodes it. Part of <cart/api.h>, which programs include. */
#ifndef __CRT_FIELDS_H__
#define __CRT_FIELDS_H__

#include <stddef.h>

/* clang-format off */

/**
 * Kinds of fields, each ((TYPE)(name) KIND): TYPE name; TYPE *name; an array, .ca_count elements at .ca_arrays; TYPE name
 * as it is in memory. There is a function crt_proc_TYPE(), or crt_proc_struct_TAG() for (struct TAG).
 */
#define CRT_VAR   (0)
#define CRT_PTR   (1)
#define CRT_ARRAY (2)
#define CRT_RAW   (3)

#define CRT_PP_CAT(a, b)  CRT_PP_CAT_(a, b)
#define CRT_PP_CAT_(a, b) a##b
#define CRT_PP_LP()          (
#define CRT_PP_RP()          )
#define CRT_PP_ID(x)       x
#define CRT_PP_EXPAND(...) __VA_ARGS__
/* (TYPE)(name)(KIND) as TYPE, name, KIND */
#define CRT_PP_LIST(type)  type, CRT_PP_LIST2
#define CRT_PP_LIST2(name) name, CRT_PP_LIST3
#define CRT_PP_LIST3(kind) kind
/* the function of TYPE: "struct x" becomes crt_proc_struct_x */
#define CRT_PP_FUNC(type) CRT_PP_EXPAND(CRT_PP_ID CRT_PP_LP() crt_proc_##type CRT_PP_RP())
#define crt_proc_struct   CRT_PP_RP() CRT_PP_CAT_ CRT_PP_LP() crt_proc_struct_,

#define CRT_PP_FIELD(x)                 CRT_PP_FIELD_(x)
#define CRT_PP_FIELD_(type, name, kind) CRT_PP_CAT(CRT_PP_FIELD_, kind)(type, name)
#define CRT_PP_FIELD_0(type, name)      type name;
#define CRT_PP_FIELD_1(type, name)      type *name;
#define CRT_PP_FIELD_2(type, name) \
	struct { \
		uint64_t ca_count; \
		type    *ca_arrays; \
	} name;
#define CRT_PP_FIELD_3(type, name) type name;
#define CRT_PP_FIELDS_A(...)       CRT_PP_FIELD(CRT_PP_LIST __VA_ARGS__) CRT_PP_FIELDS_B
#define CRT_PP_FIELDS_B(...)       CRT_PP_FIELD(CRT_PP_LIST __VA_ARGS__) CRT_PP_FIELDS_A
#define CRT_PP_FIELDS_A_END
#define CRT_PP_FIELDS_B_END

/* A field's step in a function with proc, proc_op and rc; it does nothing after an error. */
#define CRT_PP_PROC(ptr, x)                 CRT_PP_PROC_(ptr, x)
#define CRT_PP_PROC_(ptr, type, name, kind) CRT_PP_CAT(CRT_PP_PROC_, kind)(ptr, type, name)
#define CRT_PP_PROC_0(ptr, type, name) \
	if (rc == 0) \
		rc = CRT_PP_FUNC(type)(proc, proc_op, &(ptr)->name);
#define CRT_PP_PROC_1(ptr, type, name) CRT_PP_PROC_0(ptr, type, name)
#define CRT_PP_PROC_2(ptr, type, name) \
	if (rc == 0) \
		rc = crt_proc_array(proc, proc_op, &(ptr)->name.ca_count, (void **)&(ptr)->name.ca_arrays, sizeof(type)); \
	for (uint64_t crt_i = 0; rc == 0 && crt_i < (ptr)->name.ca_count; crt_i++) \
		rc = CRT_PP_FUNC(type)(proc, proc_op, &(ptr)->name.ca_arrays[crt_i]); \
	if (proc_op == CRT_PROC_FREE) { \
		free((void *)(ptr)->name.ca_arrays); \
		(ptr)->name.ca_arrays = NULL; \
	}
#define CRT_PP_PROC_3(ptr, type, name) \
	if (rc == 0) \
		rc = crt_proc_memcpy(proc, proc_op, &(ptr)->name, sizeof((ptr)->name));
#define CRT_PP_PROCS_A(...) CRT_PP_PROC(ptr, CRT_PP_LIST __VA_ARGS__) CRT_PP_PROCS_B
#define CRT_PP_PROCS_B(...) CRT_PP_PROC(ptr, CRT_PP_LIST __VA_ARGS__) CRT_PP_PROCS_A
#define CRT_PP_PROCS_A_END
#define CRT_PP_PROCS_B_END

/** Of one field, (TYPE)(name)(KIND): its parts, its function crt_proc_TYPE, and its declaration. */
#define CRT_GEN_GET_TYPE(field)       CRT_PP_PART(CRT_PP_TYPE, CRT_PP_LIST field)
#define CRT_GEN_GET_NAME(field)       CRT_PP_PART(CRT_PP_NAME, CRT_PP_LIST field)
#define CRT_GEN_GET_KIND(field)       CRT_PP_PART(CRT_PP_KIND, CRT_PP_LIST field)
#define CRT_GEN_GET_FUNC(field)       CRT_PP_PART(CRT_PP_FUNC, CRT_GEN_GET_TYPE(field))
#define CRT_GEN_STRUCT_FIELD(field)   CRT_PP_FIELD(CRT_PP_LIST field)
#define CRT_PP_PART(which, list)      which(list)
#define CRT_PP_TYPE(type, name, kind) type
#define CRT_PP_NAME(type, name, kind) name
#define CRT_PP_KIND(type, name, kind) kind

/** struct NAME with these fields. */
#define CRT_GEN_STRUCT(name, fields) \
	struct name { \
		CRT_PP_CAT(CRT_PP_FIELDS_A fields, _END) \
	};
/** crt_proc_NAME(proc, struct NAME *). Where decoding fails, what it had allocated is freed. */
#define CRT_GEN_PROC_FUNC(name, fields) \
	static int crt_pp_##name(crt_proc_t proc, crt_proc_op_t proc_op, struct name *ptr) \
	{ \
		int rc = 0; \
		(void)proc, (void)proc_op, (void)ptr; \
		CRT_PP_CAT(CRT_PP_PROCS_A fields, _END) \
		return rc; \
	} \
	static int crt_proc_##name(crt_proc_t proc, struct name *ptr) \
	{ \
		crt_proc_op_t op; \
		int           rc = ptr == NULL ? -DER_INVAL : crt_proc_get_op(proc, &op); \
		if (rc != 0) \
			return rc; \
		if (op == CRT_PROC_DECODE) \
			memset((void *)ptr, 0, sizeof(*ptr)); \
		rc = crt_pp_##name(proc, op, ptr); \
		if (rc != 0 && op == CRT_PROC_DECODE) \
			(void)crt_pp_##name(proc, CRT_PROC_FREE, ptr); \
		return rc; \
	}

/* ---- lists of fields ---- */

#define CRT_PP_NOTHING()
#define CRT_PP_COMMA()      ,
#define CRT_PP_LATER(macro) macro CRT_PP_NOTHING()() /* it is replaced when the text is read again */
#define CRT_PP_AGAIN(...)   __VA_ARGS__

/* (a)(b) becomes CRT_PP_FLIP(CRT_PP_FLIP(, a), b), which is (b)(a): one pass opens the calls, another closes them. */
#define CRT_PP_REVERSE(fields)   CRT_PP_AGAIN(CRT_PP_CAT(CRT_PP_OPEN_A fields, _END) CRT_PP_CAT(CRT_PP_CLOSE_A fields, _END))
#define CRT_PP_FLIP(rest, field) (field) rest
#define CRT_PP_OPEN_A(field)     CRT_PP_FLIP CRT_PP_LATER(CRT_PP_LP) CRT_PP_OPEN_B
#define CRT_PP_OPEN_B(field)     CRT_PP_FLIP CRT_PP_LATER(CRT_PP_LP) CRT_PP_OPEN_A
#define CRT_PP_CLOSE_A(field)    CRT_PP_LATER(CRT_PP_COMMA) field CRT_PP_LATER(CRT_PP_RP) CRT_PP_CLOSE_B
#define CRT_PP_CLOSE_B(field)    CRT_PP_LATER(CRT_PP_COMMA) field CRT_PP_LATER(CRT_PP_RP) CRT_PP_CLOSE_A
#define CRT_PP_OPEN_A_END
#define CRT_PP_OPEN_B_END
#define CRT_PP_CLOSE_A_END
#define CRT_PP_CLOSE_B_END

/* Field number @n, a plain number from 0 to 31. */
#define CRT_PP_NTH(n, fields)     CRT_PP_FIRST(CRT_PP_CAT(CRT_PP_SKIP_, n) fields)
#define CRT_PP_FIRST(...)         CRT_PP_FIRST_(__VA_ARGS__)
#define CRT_PP_FIRST_(field, ...) field

#define CRT_PP_SKIP_0(field)  field,
#define CRT_PP_SKIP_1(field)  CRT_PP_SKIP_0
#define CRT_PP_SKIP_2(field)  CRT_PP_SKIP_1
#define CRT_PP_SKIP_3(field)  CRT_PP_SKIP_2
#define CRT_PP_SKIP_4(field)  CRT_PP_SKIP_3
#define CRT_PP_SKIP_5(field)  CRT_PP_SKIP_4
#define CRT_PP_SKIP_6(field)  CRT_PP_SKIP_5
#define CRT_PP_SKIP_7(field)  CRT_PP_SKIP_6
#define CRT_PP_SKIP_8(field)  CRT_PP_SKIP_7
#define CRT_PP_SKIP_9(field)  CRT_PP_SKIP_8
#define CRT_PP_SKIP_10(field) CRT_PP_SKIP_9
#define CRT_PP_SKIP_11(field) CRT_PP_SKIP_10
#define CRT_PP_SKIP_12(field) CRT_PP_SKIP_11
#define CRT_PP_SKIP_13(field) CRT_PP_SKIP_12
#define CRT_PP_SKIP_14(field) CRT_PP_SKIP_13
#define CRT_PP_SKIP_15(field) CRT_PP_SKIP_14
#define CRT_PP_SKIP_16(field) CRT_PP_SKIP_15
#define CRT_PP_SKIP_17(field) CRT_PP_SKIP_16
#define CRT_PP_SKIP_18(field) CRT_PP_SKIP_17
#define CRT_PP_SKIP_19(field) CRT_PP_SKIP_18
#define CRT_PP_SKIP_20(field) CRT_PP_SKIP_19
#define CRT_PP_SKIP_21(field) CRT_PP_SKIP_20
#define CRT_PP_SKIP_22(field) CRT_PP_SKIP_21
#define CRT_PP_SKIP_23(field) CRT_PP_SKIP_22
#define CRT_PP_SKIP_24(field) CRT_PP_SKIP_23
#define CRT_PP_SKIP_25(field) CRT_PP_SKIP_24
#define CRT_PP_SKIP_26(field) CRT_PP_SKIP_25
#define CRT_PP_SKIP_27(field) CRT_PP_SKIP_26
#define CRT_PP_SKIP_28(field) CRT_PP_SKIP_27
#define CRT_PP_SKIP_29(field) CRT_PP_SKIP_28
#define CRT_PP_SKIP_30(field) CRT_PP_SKIP_29
#define CRT_PP_SKIP_31(field) CRT_PP_SKIP_30

/** The last of a list of fields, and where it is in struct @tag. */
#define POP_BACK(fields)     CRT_PP_NTH(0, CRT_PP_REVERSE(fields))
#define FOFFSET(tag, fields) offsetof(struct tag, CRT_GEN_GET_NAME(POP_BACK(fields)))

/* ---- for a function that is written by hand ---- */

/**
 * It has the variables proc, proc_op and rc. Each field has a step, which jumps to the field's label if it fails, and a counterpart
 * with that label. Counterparts stand in reverse order; from a label on they free what decoding has allocated:
 *
 *     CRT_GEN_PROC_FIELD(ptr, NAME) CRT_GEN_PROC_FIELD(ptr, NUMBERS)
 *     if (rc != 0) {
 *             CRT_GEN_FAIL_FIELD(ptr, NUMBERS) CRT_GEN_FAIL_FIELD(ptr, NAME)
 *     }
 *     return rc;
 */
#define CRT_GEN_PROC_FIELD(ptr, field) CRT_PP_BY_KIND(CRT_PP_STEP_, field)(ptr, field)
#define CRT_GEN_FAIL_FIELD(ptr, field) CRT_PP_BY_KIND(CRT_PP_UNDO_, field)(ptr, field)
#define CRT_GEN_FAIL_LABEL(field)      CRT_PP_PART(CRT_GEN_X3, CRT_GEN_GET_NAME(field))

/** The same for field number @n, and for a variable called ptr; a counterpart's number counts from the end. @z is ignored. */
#define CRT_GEN_STRUCT_FIELDS(z, n, fields) CRT_GEN_STRUCT_FIELD(CRT_PP_NTH(n, fields))
#define CRT_GEN_PROC_FIELDS(z, n, fields)   CRT_GEN_PROC_FIELD(ptr, CRT_PP_NTH(n, fields))
#define CRT_GEN_FAIL_FIELDS(z, n, fields)   CRT_GEN_FAIL_FIELD(ptr, CRT_PP_NTH(n, CRT_PP_REVERSE(fields)))

/** The same by kind: CRT_VAR and CRT_PTR, CRT_ARRAY, CRT_RAW. */
#define CRT_GEN_PROC_ALL(ptr, field) CRT_PP_STEP(CRT_PP_PROC_0, ptr, field)
#define CRT_GEN_PROC_RAW(ptr, field) CRT_PP_STEP(CRT_PP_PROC_3, ptr, field)
#define CRT_GEN_PROC_ARRAY(ptr, field) \
	if (proc_op == CRT_PROC_DECODE) \
		memset(&(ptr)->CRT_GEN_GET_NAME(field), 0, sizeof((ptr)->CRT_GEN_GET_NAME(field))); \
	CRT_PP_STEP(CRT_PP_PROC_2, ptr, field)
#define CRT_GEN_FAIL_ALL(ptr, field) CRT_PP_UNDO(CRT_PP_PROC_0, ptr, field) CRT_GEN_FAIL_LABEL(field) :;
#define CRT_GEN_FAIL_RAW(ptr, field) CRT_GEN_FAIL_LABEL(field) :;
#define CRT_GEN_FAIL_ARRAY(ptr, field) \
	CRT_GEN_FAIL_LABEL(field) : CRT_PP_UNDO(CRT_PP_PROC_2, ptr, field) \
	if (proc_op == CRT_PROC_DECODE) \
		(ptr)->CRT_GEN_GET_NAME(field).ca_count = 0;

/** @x itself; the function of a type; the label of a name. */
#define CRT_GEN_X(x)     x
#define CRT_GEN_X2(type) CRT_PP_FUNC(type)
#define CRT_GEN_X3(name) fail_##name

/** Until the end of the file, or a pragma "GCC diagnostic pop". */
#define CRT_DISABLE_SIZEOF_POINTER_DIV _Pragma("GCC diagnostic ignored \"-Wsizeof-pointer-div\"")

#define CRT_PP_BY_KIND(prefix, field) CRT_PP_CAT(prefix, CRT_GEN_GET_KIND(field))
#define CRT_PP_STEP_0                 CRT_GEN_PROC_ALL
#define CRT_PP_STEP_1                 CRT_GEN_PROC_ALL
#define CRT_PP_STEP_2                 CRT_GEN_PROC_ARRAY
#define CRT_PP_STEP_3                 CRT_GEN_PROC_RAW
#define CRT_PP_UNDO_0                 CRT_GEN_FAIL_ALL
#define CRT_PP_UNDO_1                 CRT_GEN_FAIL_ALL
#define CRT_PP_UNDO_2                 CRT_GEN_FAIL_ARRAY
#define CRT_PP_UNDO_3                 CRT_GEN_FAIL_RAW
#define CRT_PP_STEP(step, ptr, field) \
	rc = 0; \
	step(ptr, CRT_GEN_GET_TYPE(field), CRT_GEN_GET_NAME(field)) \
	if (rc != 0) \
		goto CRT_GEN_FAIL_LABEL(field);
#define CRT_PP_UNDO(step, ptr, field) \
	if (proc_op == CRT_PROC_DECODE) { \
		const int crt_failure = rc; \
		rc = 0; \
		proc_op = CRT_PROC_FREE; \
		step(ptr, CRT_GEN_GET_TYPE(field), CRT_GEN_GET_NAME(field)) \
		proc_op = CRT_PROC_DECODE; \
		rc = crt_failure; \
	}

/* clang-format on */

#endif /* __CRT_FIELDS_H__ */
