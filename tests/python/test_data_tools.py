# SPDX-License-Identifier: BSD-2-Clause-Patent
"""pandas and PyArrow, and fsspec's own tests. Debian 12 has no PyArrow and too old an fsspec, so `make soak` takes them from conda-forge."""
import pytest

abstract = pytest.importorskip('fsspec.tests.abstract')


class Fixtures(abstract.AbstractFixtures):
    @pytest.fixture
    def fs(self, daos):
        return daos

    @pytest.fixture
    def fs_path(self, folder):
        return folder

    @pytest.fixture
    def fs_join(self):
        return lambda *parts: '/'.join(parts)


for suite in [name for name in dir(abstract) if name.startswith('Abstract') and name.endswith('Tests')]:
    globals()['Test' + suite] = type('Test' + suite, (getattr(abstract, suite), Fixtures), {})


def test_a_partitioned_parquet_data_set(daos, folder):
    pandas = pytest.importorskip('pandas')
    pytest.importorskip('pyarrow')
    sales = pandas.DataFrame({'year': [2020 + i % 3 for i in range(30_000)], 'amount': range(30_000)})
    sales.to_parquet(f'daos://{folder}/sales', partition_cols=['year'])
    assert daos.ls(f'{folder}/sales', detail=False) == [f'{folder}/sales/year={year}' for year in (2020, 2021, 2022)]
    back = pandas.read_parquet(f'daos://{folder}/sales').astype({'year': 'int64'}).sort_values('amount', ignore_index=True)
    assert back[['year', 'amount']].equals(sales)
    assert len(pandas.read_parquet(f'daos://{folder}/sales', filters=[('year', '=', 2021)])) == 10_000
    sales.to_csv(f'daos://{folder}/sales.csv.gz', index=False)
    assert pandas.read_csv(f'daos://{folder}/sales.csv.gz').equals(sales)


@pytest.mark.parametrize('suffix', ['csv', 'csv.gz'])
def test_an_error_within_pandas_keeps_the_old_file(daos, folder, suffix):
    class Unprintable:
        def __str__(self):
            raise RuntimeError
    pandas = pytest.importorskip('pandas')
    url, good = f'daos://{folder}/sales.{suffix}', pandas.DataFrame({'a': [1, 2]})
    good.to_csv(url, index=False)
    with pytest.raises(RuntimeError):
        pandas.DataFrame({'a': [3, Unprintable()]}).to_csv(url, chunksize=1)
    assert pandas.read_csv(url).equals(good)
