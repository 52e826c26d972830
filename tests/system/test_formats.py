# SPDX-License-Identifier: BSD-2-Clause-Patent
"""What earlier releases wrote opens, and is as it was: every system that is kept in tests/formats."""
import pathlib, sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / 'formats'))
import stored
import pytest


ARCHIVES = sorted(stored.here.glob('*.tar.zst'))
assert ARCHIVES, 'tests/formats has no stored system'


@pytest.mark.parametrize('archive', ARCHIVES, ids=lambda path: path.name.split('.')[0])
def test_release_opens(archive):
    with stored.new_cluster() as c:
        stored.unpack(c, archive)
        c.up(format=False)
        assert c.daos('-j', 'pool', 'get-attr', 'tank', check=True).json['response'] == [{'name': 'colour', 'value': 'blue'}]
        attrs = {a['name']: a['value'] for a in c.daos('-j', 'cont', 'get-attr', 'tank', 'home', check=True).json['response']}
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
