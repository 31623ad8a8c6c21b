# This workflow passes actionlint, but has not run on GitHub yet.
# "Making a release" in docs/dev/testing.md describes it.
name: release

on:
  push:
    tags: ["**"]

# Only the last two jobs can write, and each only what it publishes.
permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

defaults:
  run:
    shell: bash

jobs:
  tag:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    outputs:
      version: ${{ steps.tag.outputs.version }}
      image: ${{ steps.tag.outputs.image }}
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", check-latest: true, cache: false }
      - name: Check that the tag matches VERSION
        id: tag
        run: go run ./scripts/release outputs >>"$GITHUB_OUTPUT"

  check:
    needs: tag
    uses: ./.github/workflows/release-check.yml

  packages:
    needs: [tag, check]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    env:
      VERSION: ${{ needs.tag.outputs.version }} # without it, make appends the commit
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - uses: actions/setup-go@v6
        with: { go-version: "1.26", check-latest: true, cache: false }
      - run: make dist VERSION="$VERSION"
      - run: go run ./scripts/release notes >bin/notes.md
      - uses: actions/upload-artifact@v6
        with:
          name: release
          if-no-files-found: error
          path: |
            bin/dist
            bin/notes.md

  image:
    needs: [tag, packages]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
      packages: write
    env:
      VERSION: ${{ needs.tag.outputs.version }}
      IMAGE: ${{ needs.tag.outputs.image }}
    steps:
      - uses: actions/checkout@v5
        with: { persist-credentials: false }
      - name: Build the image
        run: >-
          docker build -f docker/Dockerfile --build-arg VERSION="$VERSION" -t "$IMAGE"
          --label org.opencontainers.image.source="$GITHUB_SERVER_URL/$GITHUB_REPOSITORY"
          --label org.opencontainers.image.version="$VERSION" .
      - name: Check that the image runs
        run: docker run --rm "$IMAGE" version | grep -Fw "$VERSION"
      - name: Push the image
        env:
          TOKEN: ${{ github.token }}
        run: |
          docker login "${IMAGE%%/*}" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker push "$IMAGE"

  # The release page comes last, because it names the image.
  publish:
    needs: [tag, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v6
        with: { name: release }
      - run: cd dist && sha256sum --check SHA256SUMS
      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
          VERSION: ${{ needs.tag.outputs.version }}
        run: gh release create "$GITHUB_REF_NAME" dist/* --verify-tag --title "Sluice $VERSION" --notes-file notes.md
