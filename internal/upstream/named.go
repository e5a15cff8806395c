package upstream

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

const (
	namedFor  = 10 * time.Second // how long an answer counts for Because
	mostNamed = 16               // different words that an endpoint's answers are remembered for
)

// named counts what the failed answers of an endpoint say about whose call failed; see package because.
type named struct {
	mu     sync.Mutex
	all    map[string]uint64 // by word, since the beginning
	recent []said            // the newest last

	excused atomic.Uint64 // see Excuse
}

// said is how many answers have said a word within a second.
type said struct {
	word    string
	at      time.Duration
	answers uint64
}

// answers returns what failed answers have said, or nil if none has said anything.
func (e *Endpoint) answers() *named {
	if e == nil {
		return nil
	}
	return e.named.Load()
}

// Named counts a failed answer that has said a word. An empty one says nothing.
func (e *Endpoint) Named(now time.Duration, word string) {
	if e == nil || word == "" {
		return
	}
	n := syncutil.LoadOrInit(&e.named)
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.all[word] == 0 && len(n.all) >= mostNamed { // an endpoint that makes up names is not worth the room
		return
	}
	if n.all == nil {
		n.all = map[string]uint64{}
	}
	n.all[word]++
	for i := range slices.Backward(n.recent) {
		if s := &n.recent[i]; s.word == word && s.at <= now && now-s.at < time.Second {
			s.answers++
			return
		}
	}
	n.recent = append(slices.DeleteFunc(n.recent, func(s said) bool { return now-s.at >= namedFor }), said{word, now, 1})
}

// Excuse counts a failed answer for which the endpoint is not to blame, since a service below it has failed.
func (e *Endpoint) Excuse(now time.Duration) {
	if e != nil {
		e.window.RecordDownstreamFailure(now)
		syncutil.LoadOrInit(&e.named).excused.Add(1)
	}
}

// Excused returns how many such answers there were.
func (e *Endpoint) Excused() uint64 {
	if n := e.answers(); n != nil {
		return n.excused.Load()
	}
	return 0
}

// Because returns what the failed answers of the last ten seconds say about whose call failed, the most frequent first.
func (e *Endpoint) Because(now time.Duration) []model.Blame {
	n := e.answers()
	if n == nil {
		return nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.recent) == 0 {
		return nil
	}
	sums := map[string]uint64{}
	for _, s := range n.recent {
		if now-s.at < namedFor {
			sums[s.word] += s.answers
		}
	}
	return blames(sums)
}

// Look ends the text of a refusal with the service to look at, if the log has named one, or failed answers agree on one.
func (e *Endpoint) Look(now time.Duration) string {
	if e == nil {
		return ""
	}
	if names := e.service.Cause.Load(); names != nil && *names != nil {
		return causechain.Look(*names)
	}
	if all := e.Because(now); model.Most(all).Certain() && all[0].Services != nil {
		return causechain.Look(all[0].Services)
	}
	return ""
}

// BecauseSince returns the same for all answers since an earlier call, which has returned was. The first call gets nil.
func (e *Endpoint) BecauseSince(was map[string]uint64) (now map[string]uint64, since []model.Blame) {
	n := e.answers()
	if n == nil {
		return nil, nil
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.all) == 0 {
		return nil, nil
	}
	now, sums := make(map[string]uint64, len(n.all)), map[string]uint64{}
	for word, answers := range n.all {
		now[word] = answers
		if answers > was[word] {
			sums[word] = answers - was[word]
		}
	}
	return now, blames(sums)
}

// blames returns the most frequent words, four at most. It takes them out of answers.
func blames(answers map[string]uint64) (all []model.Blame) {
	for len(answers) > 0 && len(all) < model.MaxBlames {
		most := ""
		for word, n := range answers {
			if most == "" || n > answers[most] || n == answers[most] && word < most {
				most = word
			}
		}
		all = append(all, model.Blame{Services: causechain.Services(most), Answers: answers[most]})
		delete(answers, most)
	}
	return all
}
