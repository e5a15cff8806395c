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
    - durationcheck # time.Second * time.Second compiles
    - errcheck # an unchecked error hides a failure
    - errname # ErrX for values and XError for types: callers match by them
    - errorlint # == and type switches miss wrapped errors
    - exhaustive # a state added later must not fall through a switch unseen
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
    errcheck:
      exclude-functions: [fmt.Fprint, fmt.Fprintf, fmt.Fprintln] # errors in writing to a terminal or a table cannot be handled
    errorlint:
      asserts: false # the library checks its own, unwrapped errors by identity
      comparison: false # the same
    exhaustive:
      default-signifies-exhaustive: true # a default case handles values that are added later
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
