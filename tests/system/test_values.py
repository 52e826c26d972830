# SPDX-License-Identifier: BSD-2-Clause-Patent
"""Commands agree about sizes, periods and lists (docs/reference/values.md)."""
from installed import Installed


def test_commands_share_their_spellings():
    with Installed(hosts=1) as c:
        c.up()
        for size, message in ('100', 'means 100 bytes'), ('15EiB', 'not a valid size'), ('nan%', 'expected 1%'):
            refused = c.dmg('pool', 'create', 'bare', '-z', size)
            assert refused.rc == 2 and message in refused.err, refused
        c.pool('tank', '300 MB', '--ranks=0, 0')
        c.cont()
        for period, seconds, shown in ('1h30m', 5400, '90m'), ('7 days', 604800, '7d'), ('1y', 31536000, '365d'):
            c.dmg('token', 'create', 'client', '--ttl', period, check=True)
            c.dmg('pool', 'set-prop', 'tank', f'scrub:timed, scrub_freq:{period}', check=True)
            assert f'"value": {seconds}' in c.dmg('-j', 'pool', 'get-prop', 'tank', 'scrub, scrub_freq', check=True).out
            c.daos('cont', 'set-prop', 'tank', 'home', f'max_iops:1e6, history:{period}', check=True)
            assert shown in c.daos('cont', 'get-prop', 'tank', 'home', 'label, history', check=True).out

        def grow(size):
            grown = c.dmg('-j', 'pool', 'grow', 'tank', '-z', size, check=True).json['response']
            return grown['meta_bytes'] + grown['data_bytes']
        assert 'ambiguous' in c.dmg('pool', 'grow', 'tank', '-z', '+50%').err
        assert grow('+100MB') == 400e6
        rest = sum(c.dmg('-j', 'pool', 'create', 'rest', '-z', '100%', check=True).json['response']['tier_bytes'])
        c.dmg('pool', 'destroy', 'rest', check=True)
        assert abs(grow('100%') - 400e6 - rest) < rest / 100
