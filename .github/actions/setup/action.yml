name: Set up
description: Installs the programs that the tests need, and then the project.

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v5
      with:
        node-version: 26
    - uses: azure/setup-helm@v4
    - uses: actions/setup-python@v6
      with:
        python-version: "3.15"
    - uses: actions/setup-go@v6
      with:
        go-version: "1.27"
        cache-dependency-path: test/**/go.sum
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - shell: bash
      run: |
        sudo apt-get update
        sudo apt-get install --yes --no-install-recommends strace nftables caddy prometheus
        sudo systemctl stop caddy prometheus
        sudo ln -s /usr/libexec/docker/cli-plugins/docker-compose /usr/local/bin/
    - shell: bash
      env:
        GH_TOKEN: ${{ github.token }}
      run: |
        gh release download v3.7.3 --repo etcd-io/etcd --pattern 'etcd-*-linux-amd64.tar.gz' --output - |
          sudo tar -xz -C /usr/local/bin --strip-components=1 --wildcards '*/etcd' '*/etcdctl' '*/etcdutl'
    - shell: bash
      run: .ci/run install
