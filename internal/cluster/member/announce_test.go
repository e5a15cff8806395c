package member

import (
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestOutageIsAnnouncedOnceToIdleReplicas(t *testing.T) {
	roster := List{Names: []string{"idle", "other"}, Programs: map[string]string{"idle": "shop", "other": "batch"}}.Roster()
	endpoint, program := &endpointState{endpoint: "a"}, &programState{program: "shop"}
	program.endpoints.Set(endpoint)
	n, s := &Member{self: "aggregator", roster: roster}, &service{name: "payments", programs: []*programState{program}}
	for tick, step := range []struct {
		state model.OutageState
		want  []string
	}{{model.NoOutage, nil}, {model.Failing, []string{"idle"}}, {model.Failing, nil}, {model.Unresponsive, nil}} {
		endpoint.tickResult = &tickResult{row: wire.VerdictRow{Service: s.name, Endpoint: "a", AdmitRatio: model.AdmitAll, Outage: model.Outage{State: step.state}}}
		var post outbox[wire.VerdictRow]
		n.publish(0, s, endpoint)
		if s.respond(0, roster, &post); !slices.Equal(post.order, step.want) {
			t.Errorf("in tick %d the verdict goes to %v, want %v", tick, post.order, step.want)
		}
	}
}

func TestEachVerdictIsQueuedOnce(t *testing.T) {
	var post outbox[wire.VerdictRow]
	for _, name := range []string{"payments", "stock"} {
		rows := []wire.VerdictRow{{Service: name, Endpoint: "a"}, {Service: name, Endpoint: "b"}, {Service: name, Endpoint: "a", Program: 1}}
		for _, row := range slices.Repeat(rows, 2) {
			addVerdictOnce(&post, "peer", &row)
		}
	}
	if got := len(post.rows["peer"]); got != 6 {
		t.Errorf("%d verdicts are queued, want 6", got)
	}
}
