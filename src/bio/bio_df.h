/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/**
 * What a device holds outside its blobs. Little-endian. Drawn in docs/internals/formats/device.md.
 *
 *   cluster 0: superblock at byte 0, its copy at BIO_SUPER_COPY_OFF; a copy of the description follows each
 *   cluster 1, cluster 2: the two copies of the blob table
 *   from cluster 3: blobs
 */
#pragma once

#include "bio/bio.h"

#define BIO_SUPER_MAGIC    0x64736f6964616f73ULL
#define BIO_TABLE_MAGIC    0x6c62617464616f73ULL
#define BIO_VERSION        1u
#define BIO_SUPER_COPY_OFF (512u * 1024)
#define BIO_FIRST_CLUSTER  3u
#define BIO_EXTENT_NR      28u
#define BIO_TABLE_OFF(copy) ((uint64_t)BIO_CLUSTER_BYTES * (1 + (copy)))

#define BIO_DESCRIPTION_MAGIC     0x6373656464616f73ULL
#define BIO_DESCRIPTION_OFF(copy) ((uint64_t)BIO_SUPER_COPY_OFF * (copy) + (128u << 10))

#define BIO_LABEL_OFF       440
#define BIO_LABEL_SIGNATURE 0xaa55
#define BIO_LABEL_TYPE      0xda /**< "non-FS data" */

/**
 * What other tools see. libblkid has no type for DAOS, so this is what it takes for the first version of OCFS: that type has a
 * label and a UUID, and Linux has no driver or udev rule for it.
 */
#define BIO_SIGNATURE_OFF   8192u
#define BIO_SIGNATURE_MAGIC "OracleCFS"
#define BIO_SIGNATURE_TYPE  "ocfs"
#define BIO_SIGNATURE_LABEL "DAOS"
struct bio_signature_df {
	char          magic[560];
	char          label[64];
	uint16_t      label_bytes;
	unsigned char uuid[16];
	uint8_t       padding[BIO_BLOCK_BYTES - 642];
};
static_assert(sizeof(struct bio_signature_df) == BIO_BLOCK_BYTES, "durable layout");

/** The partition table of a master boot record, which some disks have instead of the signature until an engine starts on them. */
struct __attribute__((packed)) bio_label_df {
	uint8_t  disk_id[4], zero[2];
	uint8_t  status, first_chs[3], type, last_chs[3];
	uint32_t first_sector, sector_nr;
	uint8_t  other_partitions[48];
	uint16_t signature;
};

struct bio_super_df {
	uint64_t      magic;
	uint32_t      version;
	uint32_t      crc; /**< CRC-32C of the block with this field zero */
	unsigned char dev_uuid[16];
	unsigned char system_uuid[16];
	uint64_t      size_bytes;
	uint32_t      cluster_bytes;
	uint32_t      cluster_nr; /**< the first BIO_FIRST_CLUSTER included */
	uint32_t      roles;
	uint8_t       reserved[BIO_LABEL_OFF - 68];

	struct bio_label_df label;
	uint8_t             padding[BIO_BLOCK_BYTES - 512];
};
static_assert(sizeof(struct bio_super_df) == BIO_BLOCK_BYTES, "durable layout");

enum bio_super_state { BIO_SUPER_GOOD, BIO_SUPER_BAD, BIO_SUPER_OTHER_VERSION };
enum bio_super_state bio_super_judge(const struct bio_super_df *df); /* bio_probe.c, as the next */
uint32_t             bio_super_crc(const struct bio_super_df *df);

struct bio_description_df {
	uint64_t      magic;
	uint32_t      crc; /**< of all that follows, with the data */
	uint32_t      bytes;
	uint64_t      seq; /**< the copy with the higher one counts */
	unsigned char dev_uuid[16];
	unsigned char data[];
};

struct bio_extent_df {
	uint32_t cluster;
	uint32_t cluster_nr;
};

struct bio_entry_df {
	unsigned char        pool[16];
	uint32_t             tgt;
	uint32_t             role;
	uint32_t             extent_nr;
	uint32_t             reserved;
	struct bio_extent_df extents[BIO_EXTENT_NR]; /**< unused ones are zero */
};
static_assert(sizeof(struct bio_entry_df) == 256, "durable layout");

#define BIO_ENTRY_MAX ((BIO_CLUSTER_BYTES - BIO_BLOCK_BYTES) / sizeof(struct bio_entry_df))

#define BIO_ROSTER_MAX 200u

/** The disks that the engine has or had (engine/engine_roster.c). */
struct bio_roster_df {
	uint32_t nr;
	struct bio_roster_entry_df {
		unsigned char uuid[16];
		uint16_t      is_retired; /**< it was replaced or removed */
		uint16_t      vacated;    /**< highest for the disk that a replica of a service has left last */
	} of[BIO_ROSTER_MAX];
};
void bio_dev_roster(struct bio_dev *dev, struct bio_roster_df *ret_roster);                  /* bio_table.c, as the next */
int  bio_dev_set_roster(struct bio_dev *dev, const struct bio_roster_df *roster) MUST_CHECK; /**< blocks */

struct bio_table_df {
	uint64_t            magic;
	uint32_t            version;
	uint32_t            crc; /**< of the header with this field zero, and of the entries in use */
	uint64_t            seq; /**< the copy with the higher one is the present table */
	unsigned char       dev_uuid[16];
	uint32_t            entry_nr;
	struct bio_roster_df roster;
	uint8_t              reserved[BIO_BLOCK_BYTES - 44 - sizeof(struct bio_roster_df)];
	struct bio_entry_df entries[BIO_ENTRY_MAX];
};
static_assert(sizeof(struct bio_table_df) == BIO_CLUSTER_BYTES, "durable layout");
