/* SPDX-License-Identifier: BSD-2-Clause-Patent */
/** Each check_*() function is one group of rules. docs/operate/status.md lists the problems. Causes come before their effects. */
#include "control/server/status/status_verdict.h"

#include <daos_errno.h>
#include <stdarg.h>
#include <string.h>

#include "control/pki/ctl_cert.h"
#include "placement/pl_class.h"

#define CLOCK_LIMIT_MS   1000
#define NEARLY_FULL_PCT  85u
#define SERVICE_FULL_PCT 99u          /* a pool service refuses a request that would exceed its limit, so it stays below 100 % */
#define FULL_SLACK_BYTES (2ull << 20) /* a target refuses a write a little before it reaches its reserve */
#define DAY_S            86400

#define RESTART_RANK "`dmg system stop --ranks %u --force` and `dmg system start --ranks %u`"

static const char *const severity_names[] = {"healthy", "warning", "critical"};

void
add_problem(struct verdict *v, enum severity severity, const char *id, json_t *subject, const char *fmt, ...)
{
	json_t *problem;
	va_list ap;

	va_start(ap, fmt);
	problem = json_pack("{s:s, s:s, s:o, s:o, s:[]}", "id", id, "severity", severity_names[severity], "subject", subject,
			    "summary", json_vsprintf(fmt, ap), "advice");
	va_end(ap);
	v->advice = json_array_append_new(v->problems, problem) == 0 ? json_object_get(problem, "advice") : NULL;
	v->worst = MAX_OF(v->worst, severity);
}

void
add_advice(struct verdict *v, const char *fmt, ...)
{
	va_list ap;

	va_start(ap, fmt);
	json_array_append_new(v->advice, json_vsprintf(fmt, ap));
	va_end(ap);
}

/* ---- hosts ---- */

static bool
host_is_down(const struct status_host *host)
{
	return host->reply == STATUS_FAILED || host->reply == STATUS_TLS_FAILED || host->reply == STATUS_FOREIGN;
}

/** An administrator has excluded all ranks of a retired host, and may have switched it off. */
static bool
host_is_retired(const struct status_facts *f, const struct status_host *host)
{
	size_t nr = 0, barred_nr = 0;

	for (size_t i = 0; i < f->engine_nr; i++) {
		nr += f->engines[i].host == host;
		barred_nr += f->engines[i].host == host && f->engines[i].member == MS_MEMBER_BARRED;
	}
	return !host->is_replica && nr > 0 && barred_nr == nr;
}

static void
check_quorum(struct verdict *v)
{
	const struct status_facts *f = v->facts;
	char                       down[2048] = "";
	unsigned                   nr = 0, down_nr = 0, outdated_nr = 0;

	if (f->leader != NULL)
		return;
	for (size_t i = 0; i < f->host_nr; i++) {
		const struct status_host *host = &f->hosts[i];

		nr += host->is_replica;
		outdated_nr += host->is_replica && host->reply == STATUS_OUTDATED;
		if (host->is_replica && host_is_down(host))
			snprintf(down + strlen(down), sizeof(down) - strlen(down), "%s%s", down_nr++ > 0 ? ", " : "", host->name);
	}
	if (2 * down_nr >= nr) {
		add_problem(v, CRITICAL, "quorum_lost", json_string(f->system),
			    "No response from %s, so the management service has no quorum. Pools cannot be checked.", down);
		add_advice(v, "Start at least %u of these hosts, and run `systemctl restart daos_server` there.",
			   nr / 2 + 1 - (nr - down_nr));
		add_advice(v, "If they run with new addresses, make their host names resolve to those on all hosts.");
		add_advice(v, "If they are lost permanently, follow \"Recover the system database\" in the manual.");
	} else if (outdated_nr == 0) { /* an outdated server may lead, and has a problem of its own */
		add_problem(v, CRITICAL, "no_leader", json_string(f->system),
			    "The management service has no leader, although %u of its %u hosts respond.", nr - down_nr, nr);
		add_advice(v, "Check that these hosts reach each other's management port, and have the same mgmt_svc_replicas.");
		add_advice(v, "A new system starts only when all hosts in mgmt_svc_replicas run.");
	}
}

static void
check_reply(struct verdict *v, const struct status_host *host)
{
	const char *name = host->name;

	if (host->reply == STATUS_FAILED) {
		add_problem(v, CRITICAL, "host_down", json_string(name), "Host %s does not respond (%s).", name, host->error);
		add_advice(v, "Check that %s is on, and that no firewall blocks %s.", name, host->addr);
		add_advice(v, "Then run `systemctl restart daos_server` on %s.", name);
		status_advise_removal(v, host, NULL);
	} else if (host->reply == STATUS_FOREIGN) {
		add_problem(v, CRITICAL, "host_foreign", json_string(name),
			    "The server at %s belongs to another system, with another UUID.", host->addr);
		add_advice(v, "If another machine has taken the address of %s, correct the addresses.", name);
		add_advice(v, "If %s was installed again, follow \"Replace a host\" in the manual.", name);
	} else if (host->reply == STATUS_TLS_FAILED) {
		add_problem(v, CRITICAL, "host_tls_failed", json_string(name), "The secure connection to host %s fails (%s).", name,
			    host->error);
		add_advice(v, "On %s, check the clock with `timedatectl`, and the certificates with `daos_server config check`.",
			   name);
	} else if (host->reply == STATUS_OUTDATED) {
		add_problem(v, WARNING, "host_outdated", json_string(name),
			    "Host %s runs an earlier release, so its health is unknown.", name);
		add_advice(v, "Upgrade %s. Until then, use `dmg system query -v` and `dmg pool list`.", name);
	}
}

static void
check_host_files(struct verdict *v, const struct status_host *host)
{
	int64_t left_s = host->cert_end_s - v->facts->now_s;
	char    date[32];

	if (host->full_dir != NULL) {
		add_problem(v, CRITICAL, "system_disk_full", json_string(host->name), "The file system of %s on %s is full.",
			    host->full_dir, host->name);
		add_advice(v, "Free some space on that file system, for example by deleting old logs. Keep the files in %s.",
			   host->full_dir);
	}
	if (host->cert_end_s == 0 || left_s > CTL_CERT_WARN_DAYS * DAY_S)
		return;
	add_problem(v, left_s < DAY_S ? CRITICAL : WARNING, "certificate_expires", json_string(host->name),
		    "The certificate that %s loaded from %s %s on %s.", host->name, host->cert, left_s > 0 ? "expires" : "expired",
		    ctl_date_text(host->cert_end_s, date, sizeof(date)));
	if (host->ca_dir != NULL)
		add_advice(v, "Run `daos_server cert renew --dir '%s'` on %s.", host->ca_dir, host->name);
	else
		add_advice(v,
			   "In the directory that has daosCA.key, run `daos_server cert renew --dir .`, and copy daosCA.crt, "
			   "server.crt and server.key to %s.",
			   host->name);
	add_advice(v, "Then run `systemctl restart daos_server` on %s.", host->name);
}

static void
check_descriptions(struct verdict *v, const struct status_host *host)
{
	if (host->description_error == NULL)
		return;
	add_problem(
		v, WARNING, "description_outdated", json_string(host->name),
		"The copy of the system database on a data disk of %s is out of date (%s). An import could miss recent changes.",
		host->name, host->description_error);
	add_advice(v, "If the database does not fit, delete large system attributes. If a disk keeps failing, replace it.");
	add_advice(v, "The next change of the database writes the copy again. Until then, keep a backup of daos_system.json.");
}

static bool
clocks_differ(const struct status_host *a, const struct status_host *b)
{
	return a->clock_min_ms - b->clock_max_ms > CLOCK_LIMIT_MS || b->clock_min_ms - a->clock_max_ms > CLOCK_LIMIT_MS;
}

static int64_t
clock_ms(const struct status_host *host)
{
	return (host->clock_min_ms + host->clock_max_ms) / 2;
}

static bool
is_off_system_time(const struct status_host *host)
{
	return llabs(host->clock_off_ms) > CLOCK_LIMIT_MS;
}

/** The host whose clock is close to most others. The checking host itself may be the one with the wrong time. */
static const struct status_host *
reference_clock(const struct status_facts *f)
{
	const struct status_host *best = NULL;
	size_t                    best_nr = 0;

	for (size_t i = 0; i < f->host_nr; i++) {
		size_t nr = 0;

		for (size_t k = 0; k < f->host_nr && f->hosts[i].reply == STATUS_REPLIED; k++)
			nr += f->hosts[k].reply == STATUS_REPLIED &&
			      llabs(clock_ms(&f->hosts[i]) - clock_ms(&f->hosts[k])) <= CLOCK_LIMIT_MS;
		if (nr > best_nr && !is_off_system_time(&f->hosts[i])) {
			best = &f->hosts[i];
			best_nr = nr;
		}
	}
	return best;
}

static void
add_wrong_clock(struct verdict *v, const char *id, const char *name, int64_t ahead_ms)
{
	add_problem(v, WARNING, id, json_string(name), "The clock of %s is %.1f s %s the system time.", name,
		    (double)llabs(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind");
	add_advice(v, "Run `timedatectl set-ntp true` on %s, and check that it reaches its time server.", name);
}

static void
check_client_clocks(struct verdict *v, const struct status_host *host)
{
	const char *name;
	json_t     *ms;

	json_object_foreach(host->wrong_clients, name, ms)
		add_wrong_clock(v, "client_clock_wrong", name, json_integer_value(ms));
}

static void
check_clock(struct verdict *v, const struct status_host *host, const struct status_host *reference)
{
	int64_t ahead_ms = clock_ms(host) - clock_ms(reference);

	if (!clocks_differ(host, reference))
		return;
	add_problem(v, WARNING, "clock_wrong", json_string(host->name), "The clock of %s is %.1f s %s that of %s.", host->name,
		    (double)llabs(ahead_ms) / 1000, ahead_ms > 0 ? "ahead of" : "behind", reference->name);
	add_advice(v, "Run `timedatectl set-ntp true` on %s and on %s, and check that both reach their time server.", host->name,
		   reference->name);
}

static void
check_hosts(struct verdict *v)
{
	const struct status_host *reference = reference_clock(v->facts);

	for (size_t i = 0; i < v->facts->host_nr; i++) {
		const struct status_host *host = &v->facts->hosts[i];

		if (host_is_retired(v->facts, host))
			continue;
		check_reply(v, host);
		if (host->reply != STATUS_REPLIED)
			continue;
		check_host_files(v, host);
		check_descriptions(v, host);
		if (reference != NULL)
			check_clock(v, host, reference);
		else /* No clock agrees with the system time, as when the only one has jumped. */
			add_wrong_clock(v, "clock_wrong", host->name, host->clock_off_ms);
		check_client_clocks(v, host);
	}
}

/** No engine joins during an import. The other problems only follow from that, and their advice would give intact hosts up. */
static void
check_import(struct verdict *v)
{
	const struct status_facts *f = v->facts;
	bool                       is_first = true;

	for (const struct status_engine *eng = f->engines; eng < f->engines + f->engine_nr && f->leader != NULL; eng++) {
		if (!eng->is_awaited)
			continue;
		if (is_first)
			json_array_clear(v->problems);
		is_first = false;
		add_problem(v, CRITICAL, "import_waits", json_sprintf("rank %u", eng->rank),
			    "The import waits for the disks of rank %u, which were in %s. Until then, all pools stay closed.",
			    eng->rank, eng->host->name);
		add_advice(v, "Run `dmg token create storage`, and then `daos_server import TOKEN` on the host that has those "
			      "disks now.");
		add_advice(v, "If they are lost, import all other hosts, and then run `daos_server import --missing-hosts` on one "
			      "of them.");
	}
}

/* ---- the fabric ---- */

/** Several hosts find the same closed port, and both ends find a small MTU. */
static bool
link_is_repeated(const struct status_facts *f, const struct status_link *link)
{
	for (const struct status_link *earlier = f->links; earlier < link; earlier++) {
		bool is_reverse = earlier->from == link->to->host && earlier->to->host == link->from;

		if (earlier->kind == link->kind && earlier->to->process == STATUS_PROCESS_SERVING &&
		    (earlier->to == link->to || (link->kind == STATUS_LINK_SMALL_ONLY && is_reverse)))
			return true;
	}
	return false;
}

static void
check_slow_link(struct verdict *v, const struct status_link *link)
{
	static const char *const reasons[] = {[STATUS_LINK_SILENT] = "it does not respond",
					      [STATUS_LINK_LOSSY] = "packets are lost",
					      [STATUS_LINK_SLOW] = "some have waited for more than 10 s"};
	const char              *from = link->from->name, *to = link->to->host->name;

	/* An earlier kind names the cause better. But lost packets can make a port look closed. */
	for (const struct status_link *other = v->facts->links; other < v->facts->links + v->facts->link_nr; other++)
		if (other->to == link->to && other->kind < link->kind &&
		    (other->kind != STATUS_LINK_CLOSED || link->kind != STATUS_LINK_LOSSY))
			return;
	add_problem(v, WARNING, "slow_requests", json_sprintf("rank %u", link->to->rank),
		    "Requests from %s to rank %u on %s are slow: %s.", from, link->to->rank, to, reasons[link->kind]);
	if (link->kind == STATUS_LINK_SLOW)
		add_advice(v, "Check the disks and the load of %s, and its network to the clients.", to);
	else
		add_advice(v, "Check the cables, switch ports and firewalls between %s and %s.", from, to);
	if (link->kind == STATUS_LINK_SLOW && link->from == link->to->host)
		add_advice(v, "If the host is idle and the engine has logged an overdue request, restart rank %u.", link->to->rank);
}

static void
check_client_link(struct verdict *v, const struct status_engine *eng)
{
	if (eng->lossy_client == NULL)
		return;
	add_problem(v, WARNING, "client_link_lossy", json_sprintf("rank %u", eng->rank),
		    "Packets are lost between the client %s and rank %u on %s.", eng->lossy_client, eng->rank, eng->host->name);
	add_advice(v, "Check the cables, switch ports and firewalls between %s and %s.", eng->lossy_client, eng->host->name);
}

static void
check_link(struct verdict *v, const struct status_link *link)
{
	const char *from = link->from->name, *to = link->to->host->name;

	if (link->to->process != STATUS_PROCESS_SERVING || link_is_repeated(v->facts, link))
		return;
	if (link->kind >= STATUS_LINK_SILENT) {
		check_slow_link(v, link);
	} else if (link->kind == STATUS_LINK_CLOSED) {
		add_problem(v, CRITICAL, "port_closed", json_sprintf("rank %u", link->to->rank),
			    "Host %s cannot connect to port %u of rank %u on %s.", from, link->port, link->to->rank, to);
		add_advice(v, "Open the TCP ports %u-%u of %s in all firewalls, for storage hosts and for clients.",
			   link->first_port, link->last_port, to);
	} else {
		add_problem(v, CRITICAL, "mtu_too_small", json_sprintf("rank %u", link->to->rank),
			    "Large messages are lost between %s and %s, but small ones arrive.", from, to);
		add_advice(v, "Give the switch ports between %s and %s at least the MTU that `ip link` shows on these hosts.", from,
			   to);
		/* After TCP has given up a connection, an engine that uses libfabric can refuse each new one from that process. */
		add_advice(v, "If the problem remains a minute later, a connection is stuck: run " RESTART_RANK ".", link->to->rank,
			   link->to->rank);
	}
}

/* ---- engines and disks ---- */

bool
engine_serves(const struct status_facts *f, const struct status_engine *eng)
{
	return eng->process == STATUS_PROCESS_SERVING && (f->leader == NULL || eng->member == MS_MEMBER_JOINED);
}

static void
advise_format(struct verdict *v, const struct status_engine *eng)
{
	if (eng->rank == STATUS_NO_RANK) {
		add_advice(v, "If the host is new, run `dmg -l %s storage format`.", eng->host->addr);
		add_advice(
			v,
			"If it has belonged to a system, do not format it. Start the other hosts, or follow \"Recover the system "
			"database\" in the manual.");
		return;
	}
	add_advice(v, "If its folder is not mounted, mount it, and restart the server on %s.", eng->host->name);
	add_advice(v, "If its disks are intact, stop the server on %s, run `daos_server storage recover`, and start the server.",
		   eng->host->name);
	add_advice(v, "If it has new disks, run `dmg -l %s storage format --replace`.", eng->host->addr);
}

static void
advise_start(struct verdict *v, const struct status_engine *eng, const char *opening)
{
	if (eng->rank == STATUS_NO_RANK)
		add_advice(v, "%s `systemctl restart daos_server` on %s.", opening, eng->host->name);
	else
		add_advice(v, "%s `dmg system start --ranks %u`.", opening, eng->rank);
}

static void
check_process(struct verdict *v, const struct status_engine *eng, const char *name)
{
	switch (eng->process) {
	case STATUS_PROCESS_UNKNOWN: /* its host is reported */
		break;
	case STATUS_PROCESS_ABSENT:
		add_problem(v, WARNING, "rank_absent", json_string(name),
			    "The system expects %s, but that engine was formatted or removed from the configuration.", name);
		status_advise_removal(v, eng->host, eng);
		break;
	case STATUS_PROCESS_UNFORMATTED:
		add_problem(v, CRITICAL, "engine_unformatted", json_string(name), "The storage of %s is not formatted.", name);
		advise_format(v, eng);
		break;
	case STATUS_PROCESS_STOPPED:
		add_problem(v, WARNING, "engine_stopped", json_string(name), "An administrator has stopped %s.", name);
		advise_start(v, eng, "Run");
		break;
	case STATUS_PROCESS_STARTING:
		add_problem(v, WARNING, "engine_starting", json_string(name), "The server is starting %s.", name);
		add_advice(v, "Wait until it has joined.");
		break;
	case STATUS_PROCESS_FAILED:
		add_problem(v, CRITICAL, "engine_failed", json_string(name), "The server cannot run %s: %s.", name, eng->error);
		advise_start(v, eng, "Correct that cause, and then run");
		break;
	case STATUS_PROCESS_HUNG:
	case STATUS_PROCESS_SERVING:
		add_problem(v, CRITICAL, "engine_unresponsive", json_string(name), "The process of %s does not respond to %s.",
			    name, eng->process == STATUS_PROCESS_HUNG ? "its server" : "the other ranks");
		add_advice(v, "If this lasts, run " RESTART_RANK ".", eng->rank, eng->rank);
		break;
	}
}

static bool
host_has_member(const struct status_facts *f, const struct status_host *host)
{
	for (size_t i = 0; i < f->engine_nr; i++)
		if (f->engines[i].host == host && !f->engines[i].is_removed)
			return true;
	return false;
}

static void
check_engine(struct verdict *v, const struct status_engine *eng)
{
	bool has_rank = eng->rank != STATUS_NO_RANK;
	char name[400];

	if (eng->member == MS_MEMBER_BARRED)
		return;
	snprintf(name, sizeof(name), "%s %u on %s", has_rank ? "rank" : "engine", has_rank ? eng->rank : eng->idx, eng->host->name);
	if (eng->is_removed) {
		if (!host_has_member(v->facts, eng->host)) {
			add_problem(v, WARNING, "rank_removed", json_string(name), "An administrator has removed %s permanently.",
				    name);
			add_advice(v,
				   "Switch %s off, and take it out of `hostlist`. \"Remove a host\" in the manual says how it can "
				   "join again.",
				   eng->host->name);
		}
		return;
	}
	if (!engine_serves(v->facts, eng))
		check_process(v, eng, name);
	if (eng->shards_error != NULL) {
		add_problem(v, WARNING, "probe_incomplete", json_string(name),
			    "The report on the shards of %s has not arrived (%s).", name, eng->shards_error);
		add_advice(v, "A disk is overloaded or hangs. Run `dmg status` again in a minute.");
	}
	if (eng->damaged_nr == 0)
		return;
	add_problem(v, CRITICAL, "blocks_corrupt", json_string(name), "Corrupt blocks of %s are not repaired: %llu in all.", name,
		    (unsigned long long)eng->damaged_nr);
	add_advice(v, "Start all ranks, so that their replicas can repair the blocks.");
	add_advice(v, "If the blocks remain, `daos container list-damaged POOL CONTAINER` names the files to restore or delete.");
	add_advice(v, "\"If a block cannot be repaired\" in the manual has the details.");
}

static void
check_disk(struct verdict *v, const struct status_disk *disk)
{
	const struct status_engine *eng = disk->engine;
	const char                 *host = eng->host->name, *addr = eng->host->addr;
	bool                        has_model = disk->model != NULL && disk->model[0] != '\0',
	     has_serial = disk->serial != NULL && disk->serial[0] != '\0';
	char label[300] = "";

	if (has_model || has_serial)
		snprintf(label, sizeof(label), " (%s, serial number %s)", has_model ? disk->model : "unknown model",
			 has_serial ? disk->serial : "unknown");
	if (disk->fault == BIO_FAULT_NONE && disk->is_slow) {
		add_problem(v, WARNING, "disk_slow", json_sprintf("%s on %s", disk->path, host),
			    "Disk %s%s of rank %u on %s is slow, and delays the pools that use it.", disk->path, label, eng->rank,
			    host);
		add_advice(v,
			   "If it stays slow under a light load, run `dmg -l %s storage replace disk NEW_DISK --old %s --force`.",
			   addr, disk->uuid);
	}
	status_check_corruption(v, disk);
	if (disk->fault == BIO_FAULT_NONE)
		return;
	add_problem(v, CRITICAL, disk->fault == BIO_FAULT_HUNG ? "disk_hung" : "disk_faulty",
		    json_sprintf("%s on %s", disk->path, host), "Disk %s%s of rank %u on %s is faulty: %s.", disk->path, label,
		    eng->rank, host, disk->cause);
	if (disk->fault == BIO_FAULT_FULL) {
		add_advice(v, "Free some space there. Then run " RESTART_RANK ".", eng->rank, eng->rank);
		return;
	}
	if (disk->fault == BIO_FAULT_HUNG)
		add_advice(v, "First reset the disk or pull it, so that the kernel ends its requests.");
	add_advice(v, "If the disk is broken, insert a blank one, and run `dmg -l %s storage replace disk NEW_DISK --old %s`.",
		   addr, disk->uuid);
	if (disk->fault != BIO_FAULT_BLANK && disk->fault != BIO_FAULT_DELETED)
		add_advice(v, "Only if the same disk works again, run " RESTART_RANK ".", eng->rank, eng->rank);
}

/* ---- pools ---- */

/** The raw bytes of a tier that writes may use, in all and now. Large files span all targets, so the fullest one is the limit. */
struct writable {
	uint64_t size, free;
};

static struct writable
tier_writable(const struct status_pool *pool, const struct status_tier *tier)
{
	uint64_t share = tier->total / MAX_OF(pool->target_nr, 1u);
	uint64_t reserve = MIN_OF(share, share / 100 * pool->reserve_pct + MIN_OF(share / 20, FULL_SLACK_BYTES));
	uint64_t least_free = MIN_OF(tier->least_free, share);

	return (struct writable){.size = (share - reserve) * pool->target_nr,
				 .free = least_free > reserve ? (least_free - reserve) * pool->target_nr : 0};
}

static unsigned
tier_used_pct(const struct status_pool *pool, const struct status_tier *tier)
{
	struct writable space = tier_writable(pool, tier);

	if (space.free == 0)
		return tier->total > 0 ? 100 : 0;
	return MIN_OF((unsigned)(100.0 * (double)(space.size - space.free) / (double)space.size), 99u);
}

/** The bytes of large files that fit into @raw bytes, with the replicas or the parity that a new container chooses. */
static json_int_t
file_bytes(const struct status_pool *pool, uint64_t raw)
{
	daos_oclass_id_t id;
	struct pl_class  cls;

	if (pool->domain_nr >= PL_FILE_EC_DOMAINS_MIN &&
	    pl_class_choose(pool->redun_fac, pool->domain_nr, pool->target_nr, DAOS_OT_ARRAY_BYTE, 0, &id) == 0 &&
	    pl_class_find(id, &cls) == 0 && cls.ec)
		return (json_int_t)(raw / cls.grp_size) * (cls.grp_size - cls.parity_nr);
	return (json_int_t)(raw / (pool->redun_fac + 1ull));
}

static void
check_space(struct verdict *v, const struct status_pool *pool)
{
	unsigned    meta_pct = tier_used_pct(pool, &pool->meta), pct = MAX_OF(meta_pct, tier_used_pct(pool, &pool->bulk));
	const char *tier = pct == meta_pct ? "metadata" : "data";

	if (pct < NEARLY_FULL_PCT)
		return;
	if (pct == 100)
		add_problem(v, CRITICAL, "pool_full", json_string(pool->label),
			    "Pool %s is full: a target has no %s space left, so writes fail.", pool->label, tier);
	else
		add_problem(v, WARNING, "pool_nearly_full", json_string(pool->label),
			    "Pool %s is nearly full: a target has used %u%% of its %s space.", pool->label, pct, tier);
	add_advice(v, "Destroy snapshots that you do not need, and delete files. Their space is free after about half a minute.");
	add_advice(v, "Or run `dmg pool grow %s --size NEW_SIZE`. If its disks have no room, add or enlarge some first.",
		   pool->label);
	add_advice(v, "Or add a host, and run `dmg pool extend %s --ranks NEW_RANKS`.", pool->label);
}

static void
check_service_space(struct verdict *v, const struct status_pool *pool)
{
	unsigned pct = pool->svc_bytes_max == 0 ? 0 : (unsigned)(pool->svc_bytes * 100 / pool->svc_bytes_max);

	if (pct < NEARLY_FULL_PCT)
		return;
	if (pct >= SERVICE_FULL_PCT)
		add_problem(v, CRITICAL, "pool_service_full", json_string(pool->label),
			    "The service of pool %s is full, so it refuses new containers, snapshots and attributes.", pool->label);
	else
		add_problem(v, WARNING, "pool_service_nearly_full", json_string(pool->label),
			    "The service of pool %s has used %u%% of its space for containers, snapshots, attributes and handles.",
			    pool->label, pct);
	add_advice(v, "Destroy containers and snapshots that you do not need, and delete large attributes.");
	add_advice(v, "Or put new containers into another pool. The service does not grow with its pool.");
}

static void
check_data(struct verdict *v, const struct status_pool *pool)
{
	const char *label = pool->label;
	json_t     *note;
	size_t      i;

	if (pool->data == STATUS_DATA_LOST) {
		add_problem(v, CRITICAL, "data_lost", json_string(label),
			    "Pool %s may have lost data, because more disks are gone than a container's rd_fac allows.", label);
		json_array_foreach(pool->notes, i, note) /* The advice below replaces the pool's own note on accepting. */
			if (json_is_string(note) && strstr(json_string_value(note), "accept-loss") == NULL)
				add_advice(v, "%s.", json_string_value(note));
		add_advice(v, "For each container, save the output of `daos container list-damaged --all %s CONTAINER`.", label);
		add_advice(v, "If no old disk can be recovered, run `dmg pool accept-loss %s --force`. This cannot be undone.",
			   label);
		add_advice(v, "Then restore the listed files from a backup, as \"Data loss\" in the manual describes.");
		return;
	}
	if (pool->data == STATUS_DATA_WAITING || pool->dead_ranks[0] != '\0')
		add_problem(v, CRITICAL, "data_unavailable", json_string(label), "Some data of pool %s is unavailable.", label);
	else if (pool->redundancy == STATUS_REDUNDANCY_FAILING)
		add_problem(v, CRITICAL, "rebuild_failing", json_string(label), "Pool %s cannot finish its rebuild.", label);
	else if (pool->redundancy != STATUS_REDUNDANCY_NORMAL)
		add_problem(v, WARNING, "pool_degraded", json_string(label), "Pool %s has less redundancy than it should.", label);
	else {
		status_check_risk(v, pool);
		return;
	}
	json_array_foreach(pool->notes, i, note)
		if (json_is_string(note))
			add_advice(v, "%s.", json_string_value(note));
	if (status_advise_ranks(v, pool))
		return;
	if (pool->redundancy == STATUS_REDUNDANCY_REDUCED)
		add_advice(
			v,
			"Too few hosts are left for its erasure coding. Add one, and run `dmg pool extend %s --ranks NEW_RANKS`.",
			label);
	else if (json_array_size(pool->notes) == 0)
		add_advice(v, "Some of its targets do not respond. Solve the problems of hosts, ports, engines and disks first.");
}

static void
check_shard(struct verdict *v, const struct status_pool *pool, const struct status_shard *shard)
{
	const struct status_engine *eng = shard->engine;

	if (shard->damage[0] == '\0') {
		add_problem(v, CRITICAL, "shard_unopened", json_sprintf("%s on rank %u", pool->label, eng->rank),
			    "Pool %s does not open on target %u of rank %u on %s (%s).", pool->label, shard->target, eng->rank,
			    eng->host->name, shard->unopened);
		add_advice(v, "Its data is kept. Correct the cause that the engine's log names, and restart the engine.");
		return;
	}
	add_problem(v, CRITICAL, "shard_damaged", json_sprintf("%s on rank %u", pool->label, eng->rank),
		    "The metadata of pool %s on target %u of rank %u on %s is damaged.", pool->label, shard->target, eng->rank,
		    eng->host->name);
	add_advice(v, "%s.", shard->damage);
}

static void
check_service_probe(struct verdict *v, const struct status_pool *pool, const struct status_probe *probe,
		    const struct status_engine *eng)
{
	if (probe->status == -DER_BUSY) {
		add_problem(v, WARNING, "pool_held_exclusively", json_string(pool->label),
			    "Pool %s refuses new connections, because a program has connected to it exclusively.", pool->label);
		add_advice(v, "Wait for that program. If it hangs or its host is gone, run `dmg pool evict %s`.", pool->label);
		return;
	}
	add_problem(v, CRITICAL, "probe_failed", json_sprintf("%s on rank %u", pool->label, eng->rank),
		    "The service of pool %s cannot store a test connection on rank %u on %s (%s).", pool->label, eng->rank,
		    eng->host->name, d_errdesc(probe->status));
	add_advice(v, "Check the disks and the memory of the hosts that have its replicas, and see the log of that engine.");
}

static void
check_probe(struct verdict *v, const struct status_pool *pool, const struct status_probe *probe, const struct status_engine *eng)
{
	bool is_closed = probe->status == -DER_NONEXIST || probe->status == -DER_AGAIN;

	if (probe->of_service) {
		check_service_probe(v, pool, probe, eng);
		return;
	}
	if (is_closed && !ms_ranks_have(pool->enabled, eng->rank)) /* clients do not expect the pool there */
		return;
	add_problem(v, CRITICAL, "probe_failed", json_sprintf("%s on rank %u", pool->label, eng->rank),
		    "Pool %s fails a test write or read on rank %u on %s (%s).", pool->label, eng->rank, eng->host->name,
		    d_errdesc(probe->status));
	if (is_closed)
		add_advice(v, "That engine has not opened the pool. If this lasts for a minute, its log gives the reason.");
	else if (probe->of_shard)
		add_advice(
			v,
			"The log of that engine names the disk. Run `dmg -l %s storage replace disk NEW_DISK --old DISK --force`.",
			eng->host->addr);
	else if (probe->status == -DER_TIMEDOUT || probe->status == -DER_UNREACH)
		add_advice(v, "A client gets no reply. Check the network and the load of %s, and whether one of its disks hangs.",
			   eng->host->name);
	else
		add_advice(v, "A client is refused. Check that %s has the same time, fabric.key and daosCA.crt as the other hosts.",
			   eng->host->name);
}

/** An engine that does not serve is a problem of its own. */
static void
check_probes(struct verdict *v, const struct status_pool *pool)
{
	const struct status_facts *f = v->facts;

	for (size_t i = 0; i < f->probe_nr; i++)
		for (size_t k = 0; k < f->engine_nr && strcmp(f->probes[i].pool, pool->uuid) == 0; k++)
			if (f->engines[k].rank == f->probes[i].rank && engine_serves(f, &f->engines[k]))
				check_probe(v, pool, &f->probes[i], &f->engines[k]);
}

/** Such a rank may have the newest replica of the service, so it has to start before any recovery. */
static bool
has_stopped_rank(const struct status_facts *f, const struct status_pool *pool)
{
	for (const struct status_engine *eng = f->engines; eng < f->engines + f->engine_nr; eng++)
		if (ms_ranks_have(pool->ranks, eng->rank) &&
		    (eng->process == STATUS_PROCESS_STOPPED || eng->process == STATUS_PROCESS_STARTING))
			return true;
	return false;
}

static void
check_pool(struct verdict *v, const struct status_pool *pool)
{
	for (size_t i = 0; i < v->facts->shard_nr; i++)
		if (strcmp(v->facts->shards[i].pool, pool->uuid) == 0)
			check_shard(v, pool, &v->facts->shards[i]);
	check_probes(v, pool);
	if (pool->reply == STATUS_REPLIED) {
		check_data(v, pool);
		check_space(v, pool);
		check_service_space(v, pool);
		status_check_scrubbing(v, pool);
	} else if (pool->reply != STATUS_SKIPPED) {
		add_problem(v, CRITICAL, "pool_unresponsive", json_string(pool->label), "Pool %s does not respond (%s).",
			    pool->label, pool->error);
		add_advice(v, "Solve the problems of hosts, engines and disks first. A failover can take half a minute.");
		(void)status_advise_ranks(v, pool);
		if (!has_stopped_rank(v->facts, pool))
			add_advice(v, "If most replicas of its service are lost permanently, run `dmg pool recover-service %s`.",
				   pool->label);
	}
}

/* ---- the report ---- */

static void
check_completeness(struct verdict *v)
{
	size_t nr = 0;

	if (v->facts->lacks_probes) {
		add_problem(v, WARNING, "probe_incomplete", json_string(v->facts->system),
			    "The server that made this check could not test the pools as a client.");
		add_advice(v, "Check its load and its fabric interface, and see its log.");
	}
	for (size_t i = 0; i < v->facts->host_nr; i++)
		nr += v->facts->hosts[i].reply == STATUS_SKIPPED;
	for (size_t i = 0; i < v->facts->pool_nr && v->facts->leader != NULL; i++)
		nr += v->facts->pools[i].reply == STATUS_SKIPPED;
	if (nr == 0)
		return;
	add_problem(v, WARNING, "check_incomplete", json_string(v->facts->system),
		    "The check ran out of time, and skipped %zu of the hosts and pools.", nr);
	add_advice(v, "Solve the other problems, and run `dmg status` again.");
}

static json_t *
pool_json(const struct status_pool *pool)
{
	json_t         *doc = json_pack("{s:s, s:s}", "label", pool->label, "uuid", pool->uuid);
	struct writable space = tier_writable(pool, pool->bulk.total > 0 ? &pool->bulk : &pool->meta);
	unsigned        meta_pct = tier_used_pct(pool, &pool->meta);

	if (pool->reply == STATUS_REPLIED)
		json_object_update_new(doc, json_pack("{s:i, s:I, s:I, s:i}", "rd_fac", (int)pool->redun_fac, "usable_bytes",
						      file_bytes(pool, space.size), "available_bytes",
						      file_bytes(pool, meta_pct < 100 ? space.free : 0), "used_percent",
						      (int)MAX_OF(meta_pct, tier_used_pct(pool, &pool->bulk))));
	if (pool->reply == STATUS_REPLIED && pool->scrub != NULL && pool->scrub[0] != '\0')
		json_object_set_new(doc, "scrubs", json_boolean(strcmp(pool->scrub, "off") != 0));
	if (pool->date_delay_s != 0)
		json_object_set_new(doc, "date_delay_s", json_integer((json_int_t)pool->date_delay_s));
	if (pool->reply == STATUS_REPLIED && pool->survives.text != NULL)
		json_object_set_new(doc, "survives", json_integer(pool->survives.now));
	return doc;
}

static json_t *
counts_json(const struct status_facts *f)
{
	json_int_t host_nr = 0, host_ok_nr = 0, engine_nr = 0, engine_ok_nr = 0, disk_ok_nr = 0, unreserved = 0;

	for (size_t i = 0; i < f->host_nr; i++) {
		if (host_is_retired(f, &f->hosts[i]))
			continue;
		host_nr++;
		host_ok_nr += f->hosts[i].reply == STATUS_REPLIED || f->hosts[i].reply == STATUS_OUTDATED;
	}
	for (size_t i = 0; i < f->engine_nr; i++) {
		engine_nr += f->engines[i].member != MS_MEMBER_BARRED && !f->engines[i].is_removed;
		engine_ok_nr += engine_serves(f, &f->engines[i]);
	}
	for (size_t i = 0; i < f->disk_nr; i++) {
		if (f->disks[i].fault != BIO_FAULT_NONE)
			continue;
		disk_ok_nr++;
		unreserved += (json_int_t)f->disks[i].free_bytes;
	}
	return json_pack("{s:{s:I, s:I}, s:{s:I, s:I}, s:{s:I, s:I}, s:I}", "hosts", "total", host_nr, "ok", host_ok_nr, "engines",
			 "total", engine_nr, "ok", engine_ok_nr, "disks", "total", (json_int_t)f->disk_nr, "ok", disk_ok_nr,
			 "unreserved_bytes", unreserved);
}

json_t *
status_evaluate(const struct status_facts *facts)
{
	struct verdict v = {.facts = facts, .problems = json_array()};
	json_t        *pools = json_array(), *report;

	check_quorum(&v);
	check_hosts(&v);
	for (size_t i = 0; i < facts->link_nr; i++)
		check_link(&v, &facts->links[i]);
	for (size_t i = 0; i < facts->engine_nr; i++)
		check_client_link(&v, &facts->engines[i]);
	for (size_t i = 0; i < facts->engine_nr; i++)
		check_engine(&v, &facts->engines[i]);
	for (size_t i = 0; i < facts->disk_nr; i++)
		check_disk(&v, &facts->disks[i]);
	for (size_t i = 0; i < facts->pool_nr; i++) {
		check_pool(&v, &facts->pools[i]);
		json_array_append_new(pools, pool_json(&facts->pools[i]));
	}
	check_completeness(&v);
	status_check_keys(&v);
	check_import(&v);
	report = json_pack("{s:s, s:s, s:i, s:I, s:s?, s:o, s:o}", "system", facts->system, "verdict", severity_names[v.worst],
			   "level", (int)v.worst, "checked_at", (json_int_t)facts->now_s, "leader",
			   facts->leader != NULL ? facts->leader->name : NULL, "problems", v.problems, "pools", pools);
	json_object_update_new(report, counts_json(facts));
	return report;
}
