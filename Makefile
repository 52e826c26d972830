# SPDX-License-Identifier: BSD-2-Clause-Patent
# Two commands matter: `make run` and `make check`. Everything else is meson and ninja in build/.
BUILD    ?= build
ENGINES  ?=
JOBS     ?= $(shell nproc)
export BUILD ENGINES JOBS PREFIX

.PHONY: run stop check check-all release-check bench deb site install format build programs deps soak
run: programs
	@scripts/run
stop:
	@scripts/stop
check:
	@scripts/deps check
	@scripts/check quick
check-all:
	@scripts/deps check-all
	@scripts/check product
release-check: build
	@scripts/soak release
bench: build
	@bench/run
install: deps
	@PREFIX="$(or $(PREFIX),/usr)" scripts/build $(BUILD) programs
	@meson install -C $(BUILD) --no-rebuild
deb:
	@scripts/deps deb
	@scripts/deb
site:
	@scripts/deps site
	@scripts/site $(BUILD)
format:
	@scripts/check-new --fix
deps:
	@scripts/deps
build: deps
	@scripts/build $(BUILD)
programs: deps
	@scripts/build $(BUILD) programs
soak: build
	@scripts/soak
