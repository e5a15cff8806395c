// Package publicname maps the name by which a program knows an endpoint to the one that may leave
// the process. The two differ if the endpoint is named by an address with a secret.
//
// The public name is normally address.Public of the name. The exceptions depend on the other
// endpoints of a group, which therefore declares them here. It cannot pass them along, because
// errors and hooks carry only the service and the program's name.
package publicname

import (
	"maps"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/address"
)

func init() { inspect.RegisterMask(Of) }

// Of returns the name of an endpoint in errors, logs, gossip, incident records and the console. It
// also accepts a name that is public already. service is empty if it is unknown.
func Of(service, endpoint string) string { return lookUp(service, endpoint).public }

// Label is like Of, but returns the shorter name for metrics, alerts and spans.
func Label(service, endpoint string) string { return lookUp(service, endpoint).label }

type names struct{ public, label string }

func namesFor(public string) names { return names{public, labelOf(public)} }

type key struct{ service, endpoint string }

type exception struct {
	names
	groups int // open groups that have declared it
}

var exceptions struct {
	sync.Map            // from key to exception
	writing  sync.Mutex // serializes changes
}

func exceptionFor(k key) (exception, bool) {
	stored, _ := exceptions.Load(k)
	e, found := stored.(exception)
	return e, found
}

func lookUp(service, endpoint string) names {
	if !strings.ContainsAny(endpoint, address.Delimiters) {
		return namesFor(endpoint)
	}
	if e, found := exceptionFor(key{service, endpoint}); found {
		return e.names
	}
	return defaultNames(endpoint)
}

// cache holds results of defaultNames, because telemetry needs a label for each attempt.
var cache struct {
	names sync.Map
	added atomic.Uint32
}

const maxCached = 4096 // the cache is cleared after this many additions

func defaultNames(endpoint string) names {
	if !strings.ContainsAny(endpoint, address.Delimiters) {
		return namesFor(endpoint)
	}
	if n, found := cache.names.Load(endpoint); found {
		return n.(names)
	}
	if cache.added.Add(1)%maxCached == 0 {
		cache.names.Clear()
	}
	n := namesFor(address.Public(endpoint))
	cache.names.Store(endpoint, n)
	return n
}

// Endpoint is an endpoint of a group.
type Endpoint struct{ Name, URL string }

// namedByAddress is false if the user has chosen the name, which is then public as it is.
func (e Endpoint) namedByAddress() bool {
	if e.URL == "" {
		return address.IsEvident(e.Name)
	}
	return e.Name == e.URL
}

// Declaration holds the exceptions of one group. The zero value has none. It is not safe for
// concurrent use.
type Declaration struct{ declared map[key]names }

// Set replaces the endpoints of the group. A group that closes sets none.
func (d *Declaration) Set(service string, list []Endpoint) {
	was, is := d.declared, exceptionsOf(service, list)
	if maps.Equal(was, is) {
		return
	}
	d.declared = is
	exceptions.writing.Lock()
	defer exceptions.writing.Unlock()
	for k, n := range is {
		e, _ := exceptionFor(k)
		exceptions.Store(k, exception{n, e.groups + 1})
	}
	for k := range was {
		if e, _ := exceptionFor(k); e.groups > 1 {
			exceptions.Store(k, exception{e.names, e.groups - 1})
		} else {
			exceptions.Delete(k)
		}
	}
}

// DeclareName declares the name of an endpoint outside a group, until its owner is garbage collected.
// Programs need not close such an owner.
func DeclareName[T any](owner *T, service, name string) {
	if address.Public(name) == name || address.IsEvident(name) {
		return
	}
	d := new(Declaration)
	d.Set(service, []Endpoint{{Name: name}})
	runtime.AddCleanup(owner, func(d *Declaration) { d.Set(service, nil) }, d)
}

func exceptionsOf(service string, list []Endpoint) map[key]names {
	if !slices.ContainsFunc(list, func(e Endpoint) bool { return strings.ContainsAny(e.Name, address.Delimiters) }) {
		return nil // lookUp consults no exceptions for such names.
	}
	all := map[string]names{}
	for _, e := range list {
		if e.namedByAddress() {
			all[e.Name] = defaultNames(e.Name)
		} else {
			all[e.Name] = namesFor(e.Name)
		}
	}
	numberDuplicates(all)
	separateLabels(all)
	found := map[key]names{}
	for name, n := range all {
		if n != defaultNames(name) {
			found[key{service, name}] = n
			found[key{service, n.public}] = n
		}
		if n.public != defaultNames(name).public {
			found[key{"", name}] = n
			found[key{"", n.public}] = n
		}
	}
	return found
}

// numberDuplicates separates the addresses that differ only in a password. It numbers them in sorted
// order, on which all replicas agree.
func numberDuplicates(all map[string]names) {
	byPublic := map[string][]string{}
	for name, n := range all {
		byPublic[n.public] = append(byPublic[n.public], name)
	}
	for _, same := range byPublic {
		if len(same) == 1 {
			continue
		}
		slices.Sort(same)
		for i, name := range same {
			all[name] = namesFor(address.Numbered(name, i+1))
		}
	}
}
