"""The limits of containers and batch jobs, with imitated control groups."""

import pytest

from gdiv.base import memory


@pytest.fixture
def imitate(tmp_path, monkeypatch):
    monkeypatch.setattr(memory, "GROUPS", tmp_path)
    monkeypatch.setattr(memory, "OWN_GROUPS", tmp_path / "own")

    def write(files):
        for name, text in files.items():
            (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / name).write_text(text)

    return write


@pytest.mark.parametrize(
    "files",
    [
        {
            "own": "0::/job/step",
            "job/step/memory.max": "max\n",
            "job/memory.max": "5000\n",
            "job/memory.stat": "anon 2000\nfile 2500\n",
        },
        {
            "own": "5:cpu:/other\n4:memory:/pbs/7",
            "memory/pbs/7/memory.limit_in_bytes": "5000\n",
            "memory/pbs/7/memory.stat": "total_cache 2500\ntotal_rss 2000\n",
        },
    ],
    ids=["version 2", "version 1"],
)
def test_the_group_of_a_job_limits_it_and_cached_files_are_free(imitate, files):
    imitate(files)
    assert memory.memory_limit() == 5000
    assert memory.free_memory() == 3000


def test_slurm_states_memory_for_each_core(imitate, monkeypatch):
    monkeypatch.delenv("SLURM_MEM_PER_NODE", raising=False)
    monkeypatch.setenv("SLURM_MEM_PER_CPU", "100")
    monkeypatch.setenv("SLURM_CPUS_ON_NODE", "4")
    assert memory.memory_limit() == 400 * 2**20
