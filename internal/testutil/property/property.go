// Package property runs property tests with a fixed seed, so that a rare input cannot fail an
// unrelated change. SLOW=1 draws new inputs in each run, and -rapid.seed selects another seed.
package property

import (
	"flag"
	"sync"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// fixSeed sets rapid's flag, which is the only way to give it a seed.
var fixSeed = sync.OnceValue(func() error {
	if seed := flag.Lookup("rapid.seed").Value; !testenv.Slow() && seed.String() == "0" {
		return seed.Set("1")
	}
	return nil
})

// Check is rapid.Check with the seed that the package comment describes.
func Check(t rapid.TB, holds func(*rapid.T)) {
	t.Helper()
	if err := fixSeed(); err != nil {
		t.Fatal(err)
	}
	rapid.Check(t, holds)
}
