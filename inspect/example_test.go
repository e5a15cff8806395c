package inspect_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
)

func ExampleService() {
	group, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "eu"}}})
	if err != nil {
		log.Fatal(err)
	}
	defer group.Close()
	_ = group.Do(context.Background(), func(context.Context, failover.Endpoint) error { return nil })

	status := group.Status()
	fmt.Println(status.Service, "is failing:", status.Impact == inspect.ImpactFailing)
	for _, e := range status.Endpoints {
		fmt.Println(e.Name, e.State, e.AdmitRatio)
	}
	// Output:
	// payments is failing: false
	// eu closed 1
}

// Each line of a gossip.Config.IncidentFile is an Incident.
func ExampleIncident() {
	line := `{"version": 1, "service": "payments", "began": "2027-01-05T08:00:00Z", "ended": "2027-01-05T08:00:20Z",
		"root_cause": {"kind": "service", "service": "bank", "cause": "unresponsive", "look_at": "bank"}}`

	var incident inspect.Incident
	if err := json.Unmarshal([]byte(line), &incident); err != nil {
		log.Fatal(err)
	}
	cause := incident.RootCause
	fmt.Println(cause.LookAt, "was", cause.Cause, "for", inspect.FormatDuration(incident.Ended.Sub(incident.Began)))
	// Output: bank was unresponsive for 20 s
}
