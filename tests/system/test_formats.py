# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What earlier releases wrote opens, and is as it was: every system that is kept in tests/formats."""
import pathlib, sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'formats'))
import stored, stored_features, stored_wide
import pytest


ARCHIVES = sorted(stored.here.glob('*.tar.zst'))
CLUSTERS = [path for path in ARCHIVES if '-cluster' in path.name]
WIDE = [path for path in ARCHIVES if '-wide' in path.name]
SINGLE_ENGINES = [path for path in ARCHIVES if path not in CLUSTERS + WIDE]
assert CLUSTERS and WIDE and SINGLE_ENGINES, 'tests/formats lacks a stored system'


def name_of(archive):
    return archive.name.split('.')[0]


@pytest.mark.parametrize('archive', CLUSTERS, ids=name_of)
def test_cluster_of_a_release_opens(archive):
    with stored.new_cluster(engines=3) as c:
        stored.unpack(c, archive)
        c.up(format=False)
        stored_features.check(c)
        c.dmg('system', 'stop', '--ranks', 1, '--force', check=True)  # now the other replicas and the parity are read
        stored_features.check_containers(c)


@pytest.mark.parametrize('archive', WIDE, ids=name_of)
def test_wide_system_of_a_release_opens(archive):
    with stored_wide.new_cluster() as c:
        stored.unpack(c, archive)
        c.up(format=False)
        stored_wide.check(c)


@pytest.mark.quick
@pytest.mark.parametrize('archive', SINGLE_ENGINES, ids=name_of)
def test_release_opens(archive):
    with stored.new_cluster() as c:
        stored.unpack(c, archive)
        c.up(format=False)
        attrs = c.daos('-j', 'pool', 'get-attr', 'tank', check=True).json['response']
        assert [(a['name'], a['text']) for a in attrs] == [('colour', 'blue')]
        attrs = {a['name']: a.get('text') for a in c.daos('-j', 'cont', 'get-attr', 'tank', 'home', check=True).json['response']}
        assert attrs == stored.attributes, attrs
        m = c.mount()
        bad = stored.differences(m)
        assert bad == [], '\n'.join(bad)
        (m / 'new').write_bytes(b'n' * 100000)
        assert (m / 'new').read_bytes() == b'n' * 100000
        old = next(p for p in sorted(m.rglob('*')) if p.is_file() and not p.is_symlink() and p.name != 'new')
        (m / 'second name').hardlink_to(old)
        assert old.stat().st_nlink == 2 and (m / 'second name').read_bytes() == old.read_bytes()
        c.run(stored.objects_program(c), 'check', 'tank', 'objects', check=True)
