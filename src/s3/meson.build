# SPDX-License-Identifier: BSD-2-Clause-Patent
if not is_variable('libdaos_dep') or not is_variable('ctl_peer_dep')
  subdir_done()
endif
# Access control, forms and events: the parts that are text, and those that need a request.
s3_access_text = files('s3_acl.c', 's3_base64.c', 's3_event.c', 's3_form_data.c', 's3_form_policy.c', 's3_load.c',
  's3_policy_cond.c', 's3_policy_keys.c', 's3_session.c')
s3_serving = files('s3_access_log.c', 's3_metrics.c', 's3_notify.c', 's3_op_access.c', 's3_op_form.c', 's3_op_sts.c', 's3_signer.c',
  's3_outbox.c', 's3_webhook.c')
# What needs no storage, for tests.
s3_text_lib = static_library('s3_text', 's3_accept.c', 's3_action.c', 's3_chunk.c', 's3_error.c', 's3_headers.c', 's3_policy.c',
  's3_policy_read.c', 's3_rule.c', 's3_sign.c', 's3_sum.c', 's3_text.c', 's3_uri.c', 's3_xml.c',
  's3_cipher.c', 's3_key.c', 's3_part_table.c', 's3_retention.c',
  s3_access_text, include_directories: inc, dependencies: [base_dep, openssl_dep, jansson_dep, expat_dep, isal_dep, xxhash_dep, threads_dep])
s3_text_dep = declare_dependency(link_with: s3_text_lib, dependencies: [base_dep, openssl_dep, jansson_dep, expat_dep, isal_dep, threads_dep])
daos_s3_deps = [s3_text_dep, ctl_common_dep, ctl_peer_dep, dfs_dep, http_dep]
# It needs transactions on names, which are below the public interface, so it has its own copy of the client.
daos_s3 = executable('daos_s3', 's3_body.c', 's3_bucket.c', 's3_destroy.c', 's3_http.c', 's3_join_sum.c', 's3_lifecycle.c', 's3_list.c',
  's3_main.c', 's3_meta.c', 's3_new.c', 's3_object.c', 's3_op_bucket.c', 's3_op_config.c', 's3_op_delete.c', 's3_op_object.c',
  's3_checksum.c', 's3_exclusive.c', 's3_expiry.c', 's3_lock.c', 's3_op_attributes.c', 's3_op_encryption.c', 's3_op_lock.c',
  's3_sse.c', 's3_table_attr.c',
  's3_op_upload.c', 's3_parts.c', 's3_permit.c', 's3_recover.c', 's3_reply.c', 's3_route.c', 's3_store.c', 's3_upload.c',
  's3_user.c', 's3_version.c',
  's3_commit.c', 's3_complete.c', 's3_place.c', 's3_slot.c', 's3_upload_page.c',
  's3_arrival.c', 's3_connection.c', 's3_intact.c', 's3_jobs.c', 's3_folders.c', 's3_list_objects.c', 's3_read_cache.c', 's3_upload_id.c',
  s3_serving, include_directories: inc, install: true, dependencies: daos_s3_deps)
configure_file(output: 'daos_s3.completion', configuration: {'PROGRAM': 'daos_s3'}, input: '../control/completion.in')
install_data(meson.current_build_dir() / 'daos_s3.completion', rename: 'daos_s3', install_dir: get_option('datadir') / 'bash-completion/completions')
