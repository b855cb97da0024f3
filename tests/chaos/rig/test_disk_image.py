"""A power cut loses what was not flushed, and reaches nothing but the image's own mount."""

from __future__ import annotations

import subprocess
from unittest.mock import patch

import pytest

from chaos.rig import disk_image
from chaos.rig.disk_image import FILE_SYSTEMS, DiskImage, ImageError, missing
from storage.durable import write_durably

pytestmark = [pytest.mark.root, pytest.mark.skipif(bool(missing()), reason=missing())]


def assert_refused(image):
    with (
        patch.object(disk_image, "fcntl") as mocked,
        pytest.raises(ImageError, match="not a mount"),
    ):
        image.cut_power()
    mocked.ioctl.assert_not_called()


def test_an_image_that_is_not_mounted_is_refused(tmp_path):
    assert_refused(DiskImage(tmp_path / "disk"))


def test_another_image_at_the_mount_point_is_refused(tmp_path):
    image, other = DiskImage(tmp_path / "disk"), DiskImage(tmp_path / "other")
    subprocess.run(["mount", "-o", "loop", other.file, image.place], check=True)
    try:
        assert_refused(image)
        image.unmount()
        assert image.place.is_mount()
    finally:
        subprocess.run(["umount", image.place], check=True)


@pytest.mark.parametrize("file_system", FILE_SYSTEMS)
def test_a_cut_keeps_only_what_was_flushed(tmp_path, file_system):
    if why := missing(file_system):
        pytest.skip(why)
    image = DiskImage(tmp_path / "disk", file_system)
    image.mount()
    try:
        write_durably(file := image.place / "file", b"flushed")
        with file.open("r+b") as opened:
            opened.write(b"pending")
        image.cut_power()
        image.unmount()
        image.mount()
        assert file.read_bytes() == b"flushed"
    finally:
        image.unmount()
    assert not image.place.is_mount()
