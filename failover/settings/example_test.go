package settings_test

import (
	"fmt"
	"log"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/settings"
)

func Example() {
	base := failover.Config{Endpoints: []failover.Endpoint{{URL: "https://payments.example"}}}
	payments, err := failover.New("payments", base)
	if err != nil {
		log.Fatal(err)
	}
	defer payments.Close()

	for _, file := range []string{
		`{"retry": {"attempt_timeout": "1s"}}`,
		`{"retry": {"max_attempts": 1000}}`,
		`{"breaker": {"window": "1m"}}`,
	} {
		s, err := settings.Parse([]byte(file))
		if err == nil {
			err = payments.Reconfigure(s.Config(base))
		}
		fmt.Println(err)
	}
	// Output:
	// <nil>
	// settings: retry.max_attempts is 1000: it must be from 1 to 100; leave the key out for the default
	// failover: Breaker.Window is 1m0s and was 10s, but it cannot change while the group runs; undo the change, or make a new group
}
