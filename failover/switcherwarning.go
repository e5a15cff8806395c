package failover

import (
	"context"
	"fmt"
	"log"
	"log/slog"

	"github.com/murmuration-go/murmuration/internal/cluster/switchover"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// warn logs a problem of an active/passive group. Calls may be going to the wrong server, so it uses
// the standard logger if the group has none.
func (s *switcher) warn(w switchover.Warning) {
	if w.Problem == switchover.OtherPorts {
		s.link.ReportOtherPorts()
	}
	w.About = publicname.Of(s.dir.service, w.About)
	s.logWarning(describeSwitchWarning(w))
}

// warnOfLateCuts says, once, why the group stays at an endpoint that cuts its streams.
func (s *switcher) warnOfLateCuts(t *target) {
	if s.warnedOfCuts.Swap(true) || len(s.status().Endpoints) < 2 {
		return
	}
	s.logWarning(publicname.Of(s.dir.service, t.Name) + " has cut a response of unknown length after 4 s or more, which causes no switch " +
		"because proxies do that routinely; to leave such an endpoint, detect it with a health check, or in a two-way group pass the errors to Group.Report")
}

func (s *switcher) logWarning(problem string) {
	text := "failover: " + s.dir.service + ": " + problem
	if s.log == nil {
		log.Print(text)
		return
	}
	s.log.LogAttrs(context.Background(), slog.LevelWarn, text, slog.String("service", s.dir.service))
}

func describeSwitchWarning(w switchover.Warning) string {
	switch w.Problem {
	case switchover.LeftByCheck:
		return w.About + " gets no calls, only because it does not pass its health check; " +
			"if that check cannot pass at a primary, set ActivePassive.CheckStandbysOnly"
	case switchover.StartedInMinority:
		return "this replica has chosen " + w.About + " without a majority of ActivePassive.FleetSize; " +
			"if its calls must wait for one, set ActivePassive.OneWay, and not TwoWay"
	case switchover.SeparateProgram:
		return "member " + w.About + " runs another program with the same endpoint names but other servers, and switches separately; " +
			"if they must switch together, give them a common URL or the same gossip.Config.Program"
	case switchover.OtherPorts:
		return "member " + w.About + " runs another program with the same hosts but other ports, and switches together with this one; " +
			"if these are different servers, give the two services different names"
	case switchover.TooManyEntries:
		return fmt.Sprintf("the deposed entries, or the details of health checks, may not fit into the replicas' "+
			"messages; list at most %d Endpoints", switchover.MaxEntries)
	}
	return ""
}
