"""Experiments, sweeps and the notebook."""
import subprocess
import sys
from pathlib import Path

import pytest
from support import HOST

import bruit
from bruit import sim


def test_an_experiment_has_the_numbers_of_its_command_line():
    pytest.importorskip("pandas")
    report = sim.experiment("spread", push=True, push_pull=True, pull=False, nodes=[10, 1e3], loss=1e-5, trials=5)
    assert report.command == "bruit-sim spread --push --push-pull --nodes 10,1000 --loss 0.00001 --trials 5"
    text = subprocess.check_output([sys.executable, "-m", "bruit.sim", *report.command.split()[1:]], text=True)
    frame = report.frame()
    assert len(frame) == 4 and all(f"{rounds:.2f}" in text for rounds in frame.rounds)
    assert frame.attrs["seed"] == 1
    assert not report.frame("informed").duplicated(["line", "x"]).any()


def test_a_wrong_flag_raises_the_message_of_the_program():
    with pytest.raises(bruit.Invalid, match="no flag --colour"):
        sim.experiment("spread", colour=5)


def test_a_scenario_says_whether_it_passed(tmp_path):
    story = "nodes 5\nat 1s kill n1\nat 1s expect n1 dead at n0 within {}\n"
    (tmp_path / "a b.scn").write_text(story.format("30s"))
    assert sim.scenario(tmp_path / "a b.scn", seed=2).passed
    assert not sim.scenario(story.format("1s")).passed


def test_tables_work_without_pandas(monkeypatch):
    monkeypatch.setitem(sys.modules, "pandas", None)
    table = sim.sweep("spread", nodes=[10, 20], seed=range(2), trials=1)
    assert [(row["nodes"], row["seed"]) for row in table] == [(10, 0), (10, 1), (20, 0), (20, 1)]
    with pytest.raises(ImportError, match="pip install pandas"):
        table.frame()


def test_a_failed_run_does_not_lose_the_others():
    with pytest.raises(sim.SweepFailed, match="1 of 3 runs failed, first {'x': 0}") as caught:
        sim.sweep(lambda x: {"y": 1 / x}, x=[1, 0, 2])
    assert caught.value.table == [{"x": 1, "y": 1}, {"x": 2, "y": 0.5}]


@pytest.mark.long
def test_dask_gives_the_same_rows():
    distributed = pytest.importorskip("distributed")

    def trial(seed):
        with sim.World(5, seed=seed) as world:
            world.kill(0)
            return {"seconds": world.run_until(world.all_agree), "hash": world.hash}

    with (distributed.LocalCluster(n_workers=2, threads_per_worker=2, host=HOST, dashboard_address=HOST + ":0",
                                   worker_dashboard_address=HOST + ":0") as cluster,
          distributed.Client(cluster) as client):
        assert sim.sweep(trial, seed=range(8), executor=client) == sim.sweep(trial, seed=range(8))


@pytest.mark.long
def test_the_notebook_draws_five_figures_and_its_assertions_hold():
    nbclient, nbformat = pytest.importorskip("nbclient"), pytest.importorskip("nbformat")
    notebook = nbformat.read(Path(__file__).parents[1] / "figures.ipynb", as_version=4)
    nbclient.NotebookClient(notebook, startup_timeout=240).execute()
    outputs = [output for cell in notebook.cells for output in cell.get("outputs", [])]
    assert sum("image/png" in output.get("data", {}) for output in outputs) == 5
