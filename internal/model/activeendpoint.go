package model

import (
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// Active describes which endpoint of an active/passive group is in use, since when, and why.
type Active struct {
	Service   string               `json:"service"`
	Endpoint  string               `json:"endpoint"`           // the configured entry that receives all calls
	Previous  string               `json:"previous,omitempty"` // the entry that was active before the last switch
	Endpoints []string             `json:"endpoints"`          // all entries, in order of preference
	Epoch     uint64               `json:"epoch"`              // increases with each switch
	Since     time.Time            `json:"since"`              // when the switch was decided
	Reason    inspect.SwitchReason `json:"reason"`             // why the switch was made
	Source    inspect.Source       `json:"source"`             // who decided the switch
	Pinned    bool                 `json:"pinned,omitempty"`   // an operator's override forbids a switch
	Blocked   inspect.SwitchBlock  `json:"blocked,omitempty"`  // why there is no switch despite failures or a drain
	Deposed   []string             `json:"deposed,omitempty"`  // the entries to which a one-way group does not return
}

// String describes the state in one or two sentences, without the time.
func (a Active) String() string {
	a = Renamer(publicname.Of).Active(a)
	why := a.Reason.Explain()
	s := fmt.Sprintf("%s is active, because %s", a.Endpoint, why)
	if a.Reason != inspect.SwitchInitial {
		who := map[inspect.Source]string{inspect.SourceLocal: "one process", inspect.SourceCluster: "the cluster", inspect.SourceOperator: "an operator"}[a.Source]
		s = fmt.Sprintf("%s is active, because %s (switched from %s by %s, epoch %d)", a.Endpoint, why, a.Previous, who, a.Epoch)
	}
	switch {
	case a.Blocked == inspect.BlockedNoChoice && a.Reason == inspect.SwitchUnknownEndpoint:
		s = "calls wait, because the fleet uses " + a.Previous + ", whose server is not in this process's configuration"
	case a.Blocked == inspect.BlockedNoChoice:
		s = "calls wait, because " + a.Blocked.Explain() + "; it awaits its peers or its first health checks"
	case a.Blocked == inspect.BlockedDrain:
		s = fmt.Sprintf("an operator has taken %s out of use, but there is no switch yet: %s; %s", a.Endpoint, a.Blocked.Explain(), s)
	case a.Blocked != "":
		s = fmt.Sprintf("calls fail at %s, but there is no switch: %s; %s", a.Endpoint, a.Blocked.Explain(), s)
	case a.Pinned:
		s += "; an operator has pinned it"
	}
	if len(a.Deposed) > 0 {
		s += "; deposed until it rejoins as a standby or an operator prefers it: " + strings.Join(a.Deposed, ", ")
	}
	return s
}
