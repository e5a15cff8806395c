# Each rule has a comment with its reason. Linters that are not listed are off.
version: "2"

run:
  timeout: 10m

linters:
  default: none
  enable:
    - bodyclose # an unclosed response body leaks its connection
    - containedctx # a context kept in a struct outlives its call
    - copyloopvar # leftovers from before Go 1.22 mislead readers
    - depguard # imports run one way; see the settings
    - durationcheck # time.Second * time.Second compiles
    - errcheck # an unchecked error hides a failure
    - errname # ErrX for values and XError for types: callers match by them
    - errorlint # == and type switches miss wrapped errors
    - exhaustive # a state added later must not fall through a switch unseen
    - forbidigo # TEST_SEED must determine the random numbers of a test
    - gocritic # catches mistakes that compile
    - govet # the standard checks of go vet
    - ineffassign # a value that is never read usually indicates a bug
    - makezero # append after make with a length leaves unintended zero values
    - misspell # docs are read during incidents
    - nilerr # returning nil where an error was found hides it
    - noctx # a request without a context cannot be cancelled
    - nolintlint # an exception must name its rule and its reason
    - predeclared # shadowing len or cap confuses the next reader
    - revive # exported names carry a comment; see the settings
    - rowserrcheck # cheap to keep, and examples may grow a store
    - staticcheck # broad checks for bugs and deprecated APIs
    - unconvert # a redundant conversion suggests that the types differ
    - unparam # a parameter that always has the same value misleads readers
    - unused # dead code misleads readers
    - usestdlibvars # http.MethodGet says more than "GET"
    - wastedassign # the same as ineffassign, across branches
  settings:
    depguard:
      # The rules apply to direct imports outside tests. A pkg is a prefix, unless it ends with $.
      # internal/testutil/lint checks the order of the layers and the transitive dependencies.
      rules:
        decisions-do-no-io: # decision code does no I/O and does not depend on the public packages
          files:
            - "!$test"
            - "${config-path}/internal/model/**"
            - "${config-path}/internal/upstream/**"
            - "${config-path}/internal/cluster/**"
            - "${config-path}/internal/limiter/**"
            - "${config-path}/internal/balancer/**"
            - "${config-path}/internal/base/container/**"
            - "${config-path}/internal/base/quantile/**"
            - "${config-path}/internal/retry/budget/**"
            - "${config-path}/internal/retry/backoff/**"
            - "${config-path}/internal/quota/**"
            - "${config-path}/internal/attempts/lifetime/**"
            - "${config-path}/failover/internal/discovery/**"
            - "!${config-path}/internal/cluster/switchover/peerlink/**"
            - "!${config-path}/internal/cluster/network/**"
            - "!${config-path}/internal/quota/httpquota/**"
            - "!${config-path}/internal/quota/acquire/**" # calls the public Limiter for groups and transports
          deny:
            - pkg: github.com/murmuration-go/murmuration/retry
            - pkg: github.com/murmuration-go/murmuration/breaker
            - pkg: github.com/murmuration-go/murmuration/failover
            - pkg: github.com/murmuration-go/murmuration/gossip
            - pkg: github.com/murmuration-go/murmuration/otel
            - pkg: net$
            - pkg: net/http$
            - pkg: os$
            - pkg: log$
            - pkg: log/slog$
        decisions-are-deterministic: # decision code is deterministic: its caller supplies randomness and locking
          files:
            - "!$test"
            - "${config-path}/internal/cluster/**"
            - "${config-path}/internal/balancer/**"
            - "${config-path}/internal/base/container/**"
            - "${config-path}/internal/model/quorum/**"
            - "${config-path}/internal/retry/budget/**"
            - "${config-path}/internal/retry/backoff/**"
            - "${config-path}/internal/quota/**"
            - "${config-path}/failover/internal/discovery/**"
            - "!${config-path}/internal/balancer/outlier/**"
            - "!${config-path}/internal/cluster/network/**"
            - "!${config-path}/internal/quota/quotaqueue/**"
            - "!${config-path}/internal/quota/retryshare/**"
          deny:
            - pkg: math/rand$
            - pkg: math/rand/v2$
            - pkg: github.com/murmuration-go/murmuration/internal/base/random
            - pkg: sync$
        leaf-packages: # programs without a cluster link these packages too
          files:
            - "!$test"
            - "${config-path}/internal/base/clock/**"
            - "${config-path}/internal/model/coord/**"
            - "${config-path}/internal/model/criticality/**"
            - "!${config-path}/internal/model/criticality/userhash/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/internal
        decisions-need-only-the-model: # decision code needs only the model, and not the state that the calls of a process share
          files:
            - "!$test"
            - "${config-path}/internal/cluster/aggregator/**"
            - "${config-path}/internal/cluster/member/**"
            - "${config-path}/internal/cluster/wire/**"
            - "${config-path}/internal/cluster/override/**"
            - "${config-path}/internal/quota/**"
            - "${config-path}/internal/monitor/incident/**"
            - "!${config-path}/internal/quota/quotaqueue/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/internal/upstream
        attempts-have-no-protocol: # the contract between transports and policies does not depend on a protocol
          files:
            - "!$test"
            - "${config-path}/internal/attempts/**"
            - "${config-path}/internal/upstream/health/**"
            - "!${config-path}/internal/attempts/httpheader/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/retry
            - pkg: github.com/murmuration-go/murmuration/breaker
            - pkg: github.com/murmuration-go/murmuration/failover
            - pkg: github.com/murmuration-go/murmuration/gossip
            - pkg: github.com/murmuration-go/murmuration/otel
            - pkg: net/http$
        retry-stands-alone: # retry recognises a rejection by NotSent, and not by its package
          files:
            - "!$test"
            - "${config-path}/retry/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/breaker
            - pkg: github.com/murmuration-go/murmuration/failover
            - pkg: github.com/murmuration-go/murmuration/gossip
            - pkg: github.com/murmuration-go/murmuration/otel
        clients-link-no-middleware: # a client links nothing that only servers need
          files:
            - "!$test"
            - "${config-path}/retry/**"
            - "${config-path}/breaker/**"
            - "${config-path}/failover/**"
            - "!${config-path}/retry/retryhttp/**"
            - "!${config-path}/retry/retrygrpc/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/internal/attempts/middleware
            - pkg: github.com/murmuration-go/murmuration/retry/retryhttp
        breaker-stands-alone: # a breaker works alone and under any retry loop
          files:
            - "!$test"
            - "${config-path}/breaker/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/retry
            - pkg: github.com/murmuration-go/murmuration/failover
            - pkg: github.com/murmuration-go/murmuration/gossip
            - pkg: github.com/murmuration-go/murmuration/otel
        failover-needs-no-cluster: # a group works with any cluster, or none
          files:
            - "!$test"
            - "${config-path}/failover/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/gossip
            - pkg: github.com/murmuration-go/murmuration/otel
        gossip-knows-no-callers: # gossip carries counters and advice, and does not depend on their users
          files:
            - "!$test"
            - "${config-path}/gossip/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/retry
            - pkg: github.com/murmuration-go/murmuration/breaker
            - pkg: github.com/murmuration-go/murmuration/failover
            - pkg: github.com/murmuration-go/murmuration/otel
            - pkg: github.com/murmuration-go/murmuration/internal/attempts
        members-link-no-quota-client: # a member without quotas may become the aggregator of one, but makes no calls under it
          files:
            - "!$test"
            - "${config-path}/gossip/**"
            - "${config-path}/internal/cluster/member/**"
            - "${config-path}/internal/cluster/wire/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/internal/quota/client
            - pkg: github.com/murmuration-go/murmuration/internal/quota/quotaqueue
        inspect-needs-nothing: # every package imports it, and so may a program that only reads records
          files:
            - "!$test"
            - "${config-path}/inspect/**"
          allow:
            - $gostd
        memberlist-only-in-gossip: # only gossip and its transports import memberlist
          files:
            - "!$test"
            - "!${config-path}/gossip/**"
            - "!${config-path}/internal/cluster/network/**"
            - "!${config-path}/internal/testutil/nettest/**"
            - "!${config-path}/benchmarks/**"
          deny:
            - pkg: github.com/hashicorp
        opentelemetry-only-in-otel: # only otel knows OpenTelemetry
          files:
            - "!$test"
            - "!${config-path}/otel/**"
            - "!${config-path}/examples/**"
            - "!${config-path}/benchmarks/**"
          deny:
            - pkg: go.opentelemetry.io
        gobreaker-only-in-breaker: # only breaker knows gobreaker
          files:
            - "!$test"
            - "!${config-path}/breaker/**"
            - "!${config-path}/examples/**"
            - "!${config-path}/benchmarks/**"
          deny:
            - pkg: github.com/sony/gobreaker
        use-tokenbucket: # rate.Limiter exceeds its limit if timestamps arrive out of order; use package tokenbucket
          files:
            - "!$test"
            - "!${config-path}/internal/base/tokenbucket/**"
            - "!${config-path}/internal/sim/quotasim/**"
            - "!${config-path}/examples/**"
            - "!${config-path}/benchmarks/**"
          deny:
            - pkg: golang.org/x/time/rate
        grpc-only-in-adapters: # only the gRPC adapters import gRPC, so that other programs do not build it
          files:
            - "!$test"
            - "!${config-path}/failover/failovergrpc/**"
            - "!${config-path}/retry/retrygrpc/**"
            - "!${config-path}/internal/testutil/testbed/**"
            - "!${config-path}/examples/**"
            - "!${config-path}/benchmarks/**"
          deny:
            - pkg: google.golang.org/grpc
            - pkg: google.golang.org/protobuf
            - pkg: google.golang.org/genproto
        http-only-in-adapters: # policies do not depend on a protocol; the adapters interpret HTTP
          files:
            - "!$test"
            - "${config-path}/retry/**"
            - "${config-path}/breaker/**"
            - "${config-path}/failover/**"
            - "!${config-path}/retry/retryhttp/**"
            - "!${config-path}/retry/quota/quotahttp/**"
            - "!${config-path}/failover/failoverhttp/**"
          deny:
            - pkg: net/http$
        adapters-decide-nothing: # an adapter only carries values; package retry decides what they cost
          files:
            - "!$test"
            - "${config-path}/retry/retryhttp/**"
            - "${config-path}/retry/retrygrpc/**"
          deny:
            - pkg: github.com/murmuration-go/murmuration/internal/retry/budget
            - pkg: github.com/murmuration-go/murmuration/internal/cluster/aggregator
            - pkg: github.com/murmuration-go/murmuration/internal/limiter
            - pkg: github.com/murmuration-go/murmuration/internal/cluster/member
            - pkg: github.com/murmuration-go/murmuration/internal/cluster/wire
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # errors in writing to a terminal or a table cannot be handled
    errorlint:
      asserts: false # the library checks its own, unwrapped errors by identity
      comparison: false # the same
    exhaustive:
      default-signifies-exhaustive: true # a default case handles values that are added later
    forbidigo:
      analyze-types: true # also finds a package that is imported under another name
      exclude-godoc-examples: false # examples run as tests
      forbid:
        - pattern: ^rand\.(N|(Int|Uint|Float|ExpFloat|NormFloat)\w*|Perm|Read|Seed|Shuffle)$
          pkg: ^math/rand(/v2)?$
          msg: a test cannot seed the global source; use internal/base/random
        - pattern: ^synctest\.Test$
          pkg: ^testing/synctest$
          msg: it sets no seed; use Test of internal/testutil/virtualtime
    gocritic:
      disabled-checks:
        - ifElseChain # a matter of taste
        - singleCaseSwitch # the same
    revive:
      rules:
        - name: exported # what users import is documented
        - name: package-comments # and so is every package
        - name: context-as-argument # the first parameter, as everywhere
        - name: error-return # the last result, as everywhere
        - name: var-naming # initialisms as Go writes them
          arguments: [[], [], [{skipPackageNameChecks: true}]] # package otel shares its name with what it wraps, on purpose
        - name: receiver-naming # all methods of a type use the same receiver name
        - name: unreachable-code # unreachable code misleads readers
    staticcheck:
      checks: ["all", "-ST1000", "-QF1001", "-QF1008"] # revive checks package comments; the two quick fixes are a matter of taste
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck, noctx, unparam, containedctx, bodyclose, exhaustive, usestdlibvars, gocritic, staticcheck] # tests break rules to see what happens
      - path: (examples/(replica|quotas)|moved)/
        linters: [errcheck, noctx, revive] # example programs are kept short
      - path: ^(internal/(base/(random|clock)|testutil/virtualtime)|benchmarks|examples)/
        linters: [forbidigo] # the seeding mechanism, its clock, and programs that are written as a user's would be
      - path: failover/failoverhttp/
        linters: [containedctx] # this package exists to keep an attempt's context alive as long as its body
      - linters: [staticcheck]
        text: "SA1019.*Cancel" # net/http's deprecated Request.Cancel is part of the contract a RoundTripper keeps

formatters:
  enable:
    - gofmt # one way to lay code out
    - goimports # and one order of imports
  settings:
    goimports:
      local-prefixes: [github.com/murmuration-go/murmuration]
