"""A leave that has nothing to save succeeds, whatever has happened to its map file."""

import shutil
from contextlib import nullcontext
from pathlib import Path

import gossip
import pytest
from support import DEADLINE, eventually


def remove_the_folder(path: Path) -> None:
    shutil.rmtree(path.parent)


def put_a_file_in_place_of_the_folder(path: Path) -> None:
    shutil.rmtree(path.parent)
    path.parent.touch()


def put_a_folder_in_place_of_the_file(path: Path) -> None:
    path.unlink()
    path.mkdir()


def put_an_older_save_in_place(path: Path) -> None:
    path.with_name("older").replace(path)


LOSSES = {
    loss.__name__: loss
    for loss in (
        remove_the_folder,
        put_a_file_in_place_of_the_folder,
        put_a_folder_in_place_of_the_file,
        put_an_older_save_in_place,
    )
}


def leave_after(loss: str, folder: Path) -> gossip.Pool:
    folder.mkdir()
    # The end of the block reports a file that can't be written again.
    ending = nullcontext() if loss == "put_an_older_save_in_place" else pytest.raises(gossip.WritesLostError)
    with ending, gossip.Gossip(gossip.Config(name="ada", bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20, map_file=folder / "map"))
        shutil.copy(folder / "map", folder / "older")
        pool.map["flag"] = b"on"
        eventually(lambda: pool.stats().counters["map_saves"] > 0, "the map is saved")
        LOSSES[loss](folder / "map")
        pool.leave(timeout=DEADLINE)
        assert pool.local_node.state is gossip.MemberState.LEFT
    return pool


@pytest.mark.parametrize("loss", LOSSES)
def test_the_leave_succeeds(loss: str, tmp_path: Path) -> None:
    leave_after(loss, tmp_path / "data")


def test_a_lost_file_is_no_confirmation(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    assert not leave_after("remove_the_folder", tmp_path / "data").leave_confirmed
    eventually(lambda: "cannot be written again" in caplog.text, "the warning is logged")
