package lastgood_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/retry/lastgood"
)

// While the service is down, a key that has been read before keeps its last good value.
func Example() {
	errNoSuchProduct := errors.New("no such product")
	var down atomic.Bool
	loadPrice := func(context.Context, string) (int, error) {
		if down.Load() {
			return 0, errors.New("the service is down")
		}
		return 42, nil
	}

	prices, err := lastgood.New(loadPrice, lastgood.Config{
		StaleFor:   time.Hour, // Without FreshFor, each read first tries the service.
		Definitive: func(err error) bool { return errors.Is(err, errNoSuchProduct) },
	})
	if err != nil {
		log.Fatal(err)
	}
	show := func(product string) {
		price, stale, err := prices.Get(context.Background(), product)
		if err != nil {
			fmt.Printf("%s: %v\n", product, err)
			return
		}
		fmt.Printf("%s: %d, stale: %v\n", product, price, stale)
	}

	show("tea")
	down.Store(true)
	show("tea")
	show("coffee")
	// Output:
	// tea: 42, stale: false
	// tea: 42, stale: true
	// coffee: the service is down
}
