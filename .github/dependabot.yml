# Dependabot opens one pull request a month for the Go modules, and one for the actions.
#
# Run make tidy on the branch of the first, and commit what it changes: Dependabot updates each module by itself, and
# does not know .ci/go.work.sum. If TestOneVersion then fails, go get the later version where it says, and delete the
# lines of bench/peers/go.mod that exclude it. After the merge, run make pin.
version: 2

updates:
  - package-ecosystem: gomod
    # A pattern for all directories would also match .ci, which has a go.work. TestDependabotHasEachModule checks this list.
    directories:
      - /
      - /backends/etcd
      - /backends/etcd/etcdtest
      - /backends/mongodb
      - /backends/postgres
      - /backends/s3
      - /backends/sheets
      - /backends/sqlite
      - /bench
      - /bench/peers
      - /cmd/ferryctl
      - /cmd/ferryctl/internal/servers
      - /examples
      - /examples/dynamodb
      - /internal/tools
      - /observe/otelferry
    schedule:
      interval: monthly
    # TestOneVersion wants one version of each dependency in all modules, also where it is indirect.
    allow:
      - dependency-type: all
    groups:
      modules:
        patterns: ["*"]
    ignore:
      # make pin and make release set the versions of our own modules.
      - dependency-name: github.com/goferry/goferry
      - dependency-name: github.com/goferry/goferry/*
      # modernc.org/sqlite needs exactly the version that it requires, and an update of it brings that along.
      - dependency-name: modernc.org/libc

  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: monthly
    groups:
      actions:
        patterns: ["*"]
