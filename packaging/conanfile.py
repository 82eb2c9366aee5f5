# mypy: disable-error-code="attr-defined, import-not-found, misc"
"""The Conan recipe of the C and C++ library: conan create packaging [-o 'gossip/*:shared=True']

It needs cargo and CMake. The build type Debug selects cargo's profile `dev`.
"""

import re
from pathlib import Path
from typing import ClassVar

from conan import ConanFile
from conan.errors import ConanInvalidConfiguration
from conan.tools.build import cross_building
from conan.tools.cmake import CMake, CMakeToolchain, cmake_layout
from conan.tools.files import copy, rmdir

FILES = ["CHANGELOG.md", "CMakeLists.txt", "Cargo.*", "LICENSE-*", "README.md", "packaging/THIRD_PARTY.md"]
# Cargo reads every member of the workspace, even those that it doesn't build.
FOLDERS = [".cargo", "cmake", "docs", "examples", "gossip-*", "include", "tests"]
FOLDERS += ["bench/core", "bench/rust", "bindings/python/rust"]


class Gossip(ConanFile):
    name = "gossip"
    description = "Cluster membership and messages on one port, compatible with HashiCorp memberlist"
    license = "MIT OR Apache-2.0"
    package_type = "library"
    # The C++ interface is header-only, so one binary serves every C++ standard and library.
    languages = "C"
    settings = "os", "arch", "compiler", "build_type"
    options: ClassVar = {"shared": [True, False]}
    default_options: ClassVar = {"shared": False}
    no_copy_source = True

    def set_version(self) -> None:
        manifest = Path(self.recipe_folder, "../Cargo.toml").read_text()
        self.version = re.findall(r'(?m)^version = "(.*)"', manifest)[0]

    def export_sources(self) -> None:
        root, to = Path(self.recipe_folder).parent, Path(self.export_sources_folder)
        for path in (path for pattern in FILES + FOLDERS for path in root.glob(pattern)):
            there = to / path.relative_to(root)
            if path.is_dir():
                copy(self, "*", path, there, excludes=["target", "*/target", "fuzz", "*.pyc", ".*_cache"])
            else:
                there.parent.mkdir(exist_ok=True)
                there.write_bytes(path.read_bytes())

    def validate_build(self) -> None:
        if self.settings.os != "Linux" or cross_building(self):
            raise ConanInvalidConfiguration("the recipe builds only on Linux, and for the machine that it runs on")

    def layout(self) -> None:
        cmake_layout(self)

    def generate(self) -> None:
        toolchain = CMakeToolchain(self)
        toolchain.cache_variables["GOSSIP_COMMAND"] = False
        toolchain.cache_variables["GOSSIP_SHARED"] = bool(self.options.get_safe("shared"))
        toolchain.cache_variables["GOSSIP_STATIC"] = not self.options.get_safe("shared")
        toolchain.cache_variables["GOSSIP_PROFILE"] = "dev" if self.settings.build_type == "Debug" else "release"
        toolchain.generate()

    def build(self) -> None:
        cmake = CMake(self)
        cmake.configure()
        cmake.build()

    def package(self) -> None:
        CMake(self).install()
        for pattern in ("LICENSE-*", "THIRD_PARTY.md"):
            copy(self, pattern, Path(self.package_folder, "share/doc/gossip"), Path(self.package_folder, "licenses"))
        # Conan writes its own files for CMake and pkg-config.
        for folder in ("lib/cmake", "lib/pkgconfig"):
            rmdir(self, Path(self.package_folder, folder))

    def package_info(self) -> None:
        self.cpp_info.libs = ["gossip"]
        if not self.options.get_safe("shared"):
            self.cpp_info.set_property("cmake_target_aliases", ["gossip::static"])
            self.cpp_info.defines = ["GOSSIP_STATIC"]
            self.cpp_info.system_libs = ["util", "rt", "pthread", "m", "dl"]
