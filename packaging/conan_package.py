#!/usr/bin/env python3
"""Creates the Conan package, shared and static, and runs a C and a C++ program with each: conan_package.py [OPTION...]

The options go to Conan, such as `-s build_type=Debug`. It uses a new Conan cache outside the checkout, and no remote.
"""

import os
import shutil
import sys
import tempfile
from pathlib import Path

import contents
from toolchain import CACHE, ROOT, output

CONSUMER = """
cmake_minimum_required(VERSION 3.16)
project(consumer LANGUAGES C CXX)
set(CMAKE_CXX_STANDARD 17)
find_package(gossip REQUIRED)
foreach(language IN ITEMS c cpp)
    add_executable(${language} consumer.${language})
    target_link_libraries(${language} PRIVATE gossip::gossip)
endforeach()
"""


def main() -> None:
    conan = CACHE / "conan/bin/conan"
    if not conan.exists():
        output(sys.executable, "-m", "venv", CACHE / "conan")
        output(conan.with_name("pip"), "install", "--quiet", "conan>=2.4,<3")
    with tempfile.TemporaryDirectory() as work:
        os.environ["CONAN_HOME"] = f"{work}/home"
        # Both packages use one build of cargo.
        os.environ.setdefault("CARGO_TARGET_DIR", f"{work}/cargo")
        output(conan, "profile", "detect")
        consumer = shutil.copytree(ROOT / "tests/install/consumer", Path(work, "consumer"))
        (consumer / "CMakeLists.txt").write_text(CONSUMER)
        for kind in ("shared", "static"):
            options = ["--no-remote", "-o", f"gossip/*:shared={kind == 'shared'}", *sys.argv[1:]]
            output(conan, "create", "packaging", *options)
            build = Path(work, kind)
            wanted = f"--requires=gossip/{contents.version()}"
            generators = ["-g", "CMakeDeps", "-g", "CMakeToolchain"]
            # Conan writes CMakeUserPresets.json into its working directory, so that must not be the checkout.
            output(conan, "install", wanted, *generators, "-of", build, *options, folder=consumer)
            # Conan names these files after the build type, which must be the consumer's too.
            build_type = next(build.glob("gossip-Target-*.cmake")).stem.rpartition("-")[2]
            flags = [f"-DCMAKE_TOOLCHAIN_FILE={build}/conan_toolchain.cmake", f"-DCMAKE_BUILD_TYPE={build_type}"]
            output("cmake", "-S", consumer, "-B", build, *flags)
            output("cmake", "--build", build)
            for program in (build / "c", build / "cpp"):
                assert ("libgossip" in output("readelf", "--dynamic", program)) == (kind == "shared")
                print(f"Conan, {kind}, {program.name}: {output(program)}", flush=True)


if __name__ == "__main__":
    main()
