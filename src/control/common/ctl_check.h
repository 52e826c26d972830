/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Words and numbers of the checker, as server and dmg use them. */
#pragma once

#include <stddef.h>

/** Reports have their numbers, which are those of public DAOS. Policies have their names. */
#define CHECK_CLASSES(X) \
	X(POOL_LESS_SVC_WITH_QUORUM) \
	X(POOL_LESS_SVC_WITHOUT_QUORUM) \
	X(POOL_MORE_SVC) \
	X(POOL_NONEXIST_ON_MS) \
	X(POOL_NONEXIST_ON_ENGINE) \
	X(POOL_BAD_SVCL) \
	X(POOL_BAD_LABEL) \
	X(ENGINE_NONEXIST_IN_MAP) \
	X(ENGINE_DOWN_IN_MAP) \
	X(ENGINE_HAS_NO_STORAGE) \
	X(CONT_NONEXIST_ON_PS) \
	X(CONT_BAD_LABEL)
#define CHECK_ACTIONS(X)       X(DEFAULT) X(INTERACT) X(IGNORE) X(DISCARD) X(READD) X(TRUST_MS) X(TRUST_PS) X(TRUST_TARGET)
#define CHECK_ENUMERATOR(name) CHECK_##name,
#define CHECK_NAME(name)       #name,

enum check_class { CHECK_NO_CLASS, CHECK_CLASSES(CHECK_ENUMERATOR) CHECK_CLASS_END };
enum check_action { CHECK_ACTIONS(CHECK_ENUMERATOR) CHECK_ACTION_END };

/** "POOL_BAD_LABEL"; "UNKNOWN" */
const char       *check_class_name(size_t class);
/** "TRUST_PS"; "UNKNOWN" */
const char       *check_action_name(size_t action);
/** Also with the prefix "CIC_". 0: there is none. */
enum check_class  check_class_parse(const char *name);
/** Also with the prefix "CIA_". CHECK_ACTION_END: there is none. */
enum check_action check_action_parse(const char *name);
