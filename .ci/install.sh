# shellcheck shell=bash
# Functions with which .ci/run installs programs on a fresh Debian machine that has Go and npm.

# retry repeats a failed download, because registries drop a connection now and then.
# It is not for tests or checks: a flaky one must fail the job.
retry() {
  local pause
  for pause in 5 15 45; do
    "$@" && return
    echo "== $* failed; trying again in $pause s" >&2
    sleep "$pause"
  done
  "$@"
}

# install_packages installs those of its arguments that are missing.
install_packages() (
  missing=()
  for package in "$@"; do
    if ! dpkg-query -W -f '${Status}' "$package" 2>/dev/null | grep -q 'install ok installed'; then
      missing+=("$package")
    fi
  done
  ((${#missing[@]})) || return 0
  # Debian starts servers such as haproxy and Redis on installation, unless this
  # file says no: the tests start their own.
  policy=/usr/sbin/policy-rc.d
  if [[ ! -e $policy ]]; then
    trap 'rm -f "$policy"' EXIT
    printf '#!/bin/sh\nexit 101\n' >"$policy"
    chmod 755 "$policy"
  fi
  retry apt-get -o Acquire::Retries=5 update -qq
  retry env DEBIAN_FRONTEND=noninteractive \
    apt-get install -y -qq --no-install-recommends "${missing[@]}"
)

# download_release_modules fetches the dependencies of the earlier releases that tests build.
download_release_modules() {
  local commit
  awk '!/^#/ { print $2 }' internal/testing/releasetest/releases.txt | while read -r commit; do
    git cat-file -e "$commit" 2>/dev/null || continue # the tests report a shallow clone
    git archive --prefix=release/ "$commit" go.mod go.sum | tar -x -C "$scratch"
    retry go -C "$scratch/release" mod download
  done
}

download_nested_modules() {
  local module
  for module in scripts/dist docker/kubernetes/strict; do
    retry go -C "$module" mod download
  done
}

# not_installed reports optional programs that are missing. With REQUIRE_ALL_SUITES, that ends the job.
not_installed() {
  if [[ -n ${REQUIRE_ALL_SUITES:-} ]]; then
    echo "Not installed, although REQUIRE_ALL_SUITES is set: $*" >&2
    exit 1
  fi
  echo "Not installed, so their tests will be skipped: $*" >&2
}

# install_from_conda installs programs that Debian does not have.
install_from_conda() {
  if ! command -v micromamba >/dev/null || ! retry micromamba create -y -q -p "$PWD/bin/.conda" -c conda-forge "$@"; then
    not_installed "$@"
  fi
}

# install_for_ci installs what the stages of .ci/run need. Drivers are fetched and built
# before their tests, which have a time limit.
install_for_ci() {
  local packages=(gcc libc6-dev util-linux haproxy redis-server iproute2 prometheus curl mypy strace chromium)
  mapfile -t -O "${#packages[@]}" packages <scripts/drivers/packages.txt
  command -v mvn >/dev/null || packages+=(default-jdk-headless maven)
  install_packages "${packages[@]}"
  retry npm ci --include=dev --no-audit --no-fund --prefix scripts/drivers/tedious
  (
    cd scripts/drivers/jdbc
    retry mvn -q -B -U compile dependency:copy-dependencies -DoutputDirectory=target/lib
    touch target/built
  )
  install_from_conda valkey-server kubernetes-helm
  retry make -s bin/gotestsum
  download_nested_modules
  download_release_modules
}

has_dotnet() { dotnet --list-sdks 2>/dev/null | grep '^10\.' >/dev/null; }

# use_dotnet puts the .NET SDK on PATH. Build servers without access to NuGet provide
# one, with the packages, in ../shared.
use_dotnet() {
  if [[ -r ../shared/dotnet/env.sh ]]; then
    # shellcheck source=/dev/null
    . ../shared/dotnet/env.sh
  elif [[ -f bin/.dotnet/restored ]]; then
    export DOTNET_ROOT=$PWD/bin/.dotnet/lib/dotnet
    PATH=$DOTNET_ROOT:$PATH
  fi
}

# install_for_release adds what the stages of `make release-check` need.
install_for_release() {
  local manifest packages=(
    pkg-config libssl-dev libicu-dev python3-venv postgresql pgbouncer wine wine64 binutils-mingw-w64-x86-64
    samba samba-ad-provision samba-dsdb-modules samba-vfs-modules winbind ldb-tools krb5-user python3-gssapi
  )
  install_packages "${packages[@]}"

  install_from_conda valkey-server kubernetes-helm kubernetes-server kubernetes-client etcd docker-compose
  if command -v micromamba >/dev/null && [[ ! -r ../shared/dotnet/env.sh ]] && ! has_dotnet &&
    retry micromamba create -y -q -p "$PWD/bin/.dotnet" -c conda-forge dotnet-sdk=10 &&
    retry bin/.dotnet/lib/dotnet/dotnet restore -v quiet scripts/drivers/dotnet; then
    touch bin/.dotnet/restored
  fi
  use_dotnet

  for manifest in scripts/drivers/*/package.json; do
    retry npm ci --include=dev --no-audit --no-fund --prefix "$(dirname "$manifest")"
  done
  if command -v cargo >/dev/null; then
    retry cargo build -q --locked --manifest-path scripts/drivers/tiberius/Cargo.toml
  else
    not_installed cargo
  fi
  if has_dotnet; then
    retry dotnet build -c Release -v quiet --disable-build-servers scripts/drivers/dotnet
  else
    not_installed ".NET SDK 10 with access to NuGet"
  fi
}
