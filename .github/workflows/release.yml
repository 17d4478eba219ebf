name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  IMAGE: ghcr.io/concord-kv/concord

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # Each architecture builds on its own runner, because the Dockerfile starts a member to fill the compile cache.
  image:
    needs: ci
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    strategy:
      matrix:
        include:
          - { arch: amd64, runner: ubuntu-24.04 }
          - { arch: arm64, runner: ubuntu-24.04-arm }
    permissions:
      contents: read
      packages: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      - run: npm ci --ignore-scripts
      - run: npm run release -- image --tag "$GITHUB_REF_NAME"
      - name: Push the image of this architecture
        env:
          ARCH: ${{ matrix.arch }}
          TOKEN: ${{ github.token }}
        run: |
          version="${GITHUB_REF_NAME#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker tag "$IMAGE:$version" "$IMAGE:$version-$ARCH"
          docker push "$IMAGE:$version-$ARCH"

  publish:
    needs: image
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      # npm signs the package's provenance with this token.
      id-token: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
          registry-url: https://registry.npmjs.org
      - uses: azure/setup-helm@v4
      - run: npm ci --ignore-scripts
      - run: npm run release -- files --tag "$GITHUB_REF_NAME"
      - name: Publish the image and the charts
        env:
          TOKEN: ${{ github.token }}
        run: |
          version="${GITHUB_REF_NAME#v}"
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          docker buildx imagetools create --tag "$IMAGE:$version" "$IMAGE:$version-amd64" "$IMAGE:$version-arm64"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          for chart in concord-operator concord-hub; do
            helm push "release/$chart-$version.tgz" oci://ghcr.io/concord-kv/charts
          done
      # The steps above can be repeated after a failure. An npm version can be published only once.
      - name: Publish the npm package
        env:
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
        run: npm publish "./release/concord-kv-${GITHUB_REF_NAME#v}.tgz" --provenance --access public
      - name: Create the GitHub release
        env:
          GH_TOKEN: ${{ github.token }}
        run: >-
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file release/NOTES.md
          release/*.tgz release/*.json release/*.yaml release/SHA256SUMS
