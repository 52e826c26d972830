# SPDX-License-Identifier: BSD-2-Clause-Patent
vos_sources = files('vos_agg.c', 'vos_btree.c', 'vos_check.c', 'vos_cond.c', 'vos_cont.c', 'vos_csum.c', 'vos_discard.c', 'vos_dtx.c', 'vos_dtx_apply.c',
  'vos_burst.c', 'vos_probe.c', 'vos_dtx_batch.c', 'vos_excise.c', 'vos_lost.c', 'vos_lost_check.c',
  'vos_dtx_depend.c', 'vos_dtx_index.c', 'vos_dtx_own.c', 'vos_dtx_read.c', 'vos_dtx_rec.c', 'vos_dtx_ts.c', 'vos_evtree.c', 'vos_evtree_discard.c',
  'vos_evtree_fetch.c', 'vos_evtree_insert.c', 'vos_evtree_reclaim.c', 'vos_fetch.c', 'vos_gc.c', 'vos_inc.c', 'vos_io.c', 'vos_iter.c', 'vos_iter_all.c',
  'vos_key.c', 'vos_look.c', 'vos_map.c', 'vos_obj_io.c', 'vos_pool.c', 'vos_prepare.c', 'vos_punch.c', 'vos_query.c',
  'vos_snap_change.c', 'vos_space.c', 'vos_store.c', 'vos_ts.c', 'vos_tx.c',
  'vos_evtree_rollback.c', 'vos_history_space.c', 'vos_lifetime.c', 'vos_purge.c', 'vos_readers.c', 'vos_spared.c', 'vos_timeline.c',
  'vos_anchor.c', 'vos_grow.c', 'vos_draft.c', 'vos_draft_keys.c', 'vos_draft_query.c', 'vos_draft_values.c',
  'vos_change_index.c', 'vos_change_trim.c', 'vos_changes.c',
  'vos_gather.c', 'vos_headroom.c', 'vos_heat.c', 'vos_lend.c', 'vos_move.c', 'vos_pack.c', 'vos_peers.c', 'vos_return.c', 'vos_shelf.c',
  'vos_damage.c', 'vos_mend.c', 'vos_salvage.c', 'vos_parcel.c', 'vos_sealed.c', 'vos_untidy.c', 'vos_update.c', 'vos_upgrade.c', 'vos_value.c', 'vos_visible.c')
vos_lib = static_library('daos_vos', vos_sources, include_directories: inc, c_args: hot_args, pic: true,
  dependencies: [xxhash_dep, uuid_dep])
vos_dep = declare_dependency(link_with: vos_lib,
  dependencies: [umem_dep, bio_dep, ult_dep, base_dep, seal_dep, xxhash_dep, uuid_dep])
