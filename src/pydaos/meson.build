# SPDX-License-Identifier: BSD-2-Clause-Patent
# The Python package: modules, and two libraries beside them that they call with ctypes. Each library holds the whole client and
# exports only its pydaos_* functions. So a wheel needs no other file of ours, and one process can load both.
python_dir = 'lib/python3/dist-packages'
pydaos_dir = python_dir / 'pydaos'
pydaos_modules = files('pydaos/__init__.py', 'pydaos/_array.py', 'pydaos/_client.py', 'pydaos/_dict.py', 'pydaos/_driver.py',
  'pydaos/_file.py', 'pydaos/_native.py', 'pydaos/_ndarray.py', 'pydaos/_object.py', 'pydaos/_sharing.py', 'pydaos/filesystem.py',
  'pydaos/_diff.py', 'pydaos/_open_file.py', 'pydaos/_unwinding.py', 'pydaos/py.typed', 'pydaos/pydaos_core.py', 'pydaos/torch.py')
install_data(pydaos_modules, install_dir: pydaos_dir)

pydaos_sources = files('pydaos_array.c', 'pydaos_cont.c', 'pydaos_dict.c', 'pydaos_file.c', 'pydaos_mount.c', 'pydaos_paths.c')
pydaos_sources += files('pydaos_attrs.c', 'pydaos_diff.c', 'pydaos_past.c')
pydaos_options = {'include_directories': inc, 'link_args': ['-Wl,--exclude-libs,ALL'], 'install': true,
  'install_dir': pydaos_dir}
pydaos_libraries = [shared_module('pydaos', pydaos_sources, 'pydaos_start.c', dependencies: dfs_dep, kwargs: pydaos_options).full_path()]
if has_server
  pydaos_libraries += shared_module('pydaos_embed', pydaos_sources, 'pydaos_start_embedded.c', embed_na_class, c_args: '-DNA_SELF_ONLY',
    dependencies: [embed_dep, dfs_dep], kwargs: pydaos_options).full_path()
endif

# fsspec finds the file system of daos:// by this metadata. In a wheel, it comes from pyproject.toml.
pydaos_info = 'pydaos-@0@.dist-info'.format(meson.project_version())
pydaos_info_files = [files('entry_points.txt'),
  configure_file(input: 'METADATA.in', output: 'METADATA', configuration: {'VERSION': meson.project_version()})]
install_data(pydaos_info_files, install_dir: python_dir / pydaos_info)

# The same in the build directory: PYTHONPATH=build/python.
package = meson.project_build_root() / 'python/pydaos'
run_command('mkdir', '-p', package, package / '..' / pydaos_info, check: true)
run_command('ln', '-sfn', pydaos_modules, pydaos_libraries, package, check: true)
run_command('ln', '-sfn', files('entry_points.txt'), meson.current_build_dir() / 'METADATA', package / '..' / pydaos_info, check: true)
# PYTHONPATH=build/src/pydaos finds the package too.
run_command('ln', '-sfn', package, meson.current_build_dir(), check: true)
