package peers

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Quiet returns load-balancing strategies that neither retry nor refuse, in table order.
//
//   - Round robin is the default of most clients and proxies.
//   - Least request is Envoy's: the less busy of two random pods, by the client's in-flight
//     requests.
//   - Peak EWMA is Linkerd's; see linkerd.
//   - gRPC's weighted round robin (gRFC A58) weights each pod by its reported request rate divided
//     by its utilisation. It averages over 10 s and updates the weights every second. Here the
//     reports are exact.
//   - Ideal knows the queue length and speed of each pod. No real client does; it shows the best
//     possible result.
func Quiet() []sim.Strategy {
	return []sim.Strategy{
		{Name: "round robin", New: chooser(func(c *choice) func(time.Duration) int {
			turns := newTurns(&c.env)
			return func(time.Duration) int {
				pod, _ := turns.next(anyHost)
				return pod
			}
		})},
		{Name: "least request", New: chooser(func(c *choice) func(time.Duration) int {
			return func(time.Duration) int { return c.better(func(pod int) float64 { return float64(c.inFlight[pod]) }) }
		})},
		{Name: "peak ewma", New: chooser(func(c *choice) func(time.Duration) int {
			pods := make([]linkerdPod, c.env.Endpoints)
			c.ended = func(now time.Duration, pod int, took time.Duration) { pods[pod].observe(now, took.Seconds()) }
			return func(now time.Duration) int {
				return c.better(func(pod int) float64 {
					pods[pod].observe(now, 0)
					return pods[pod].latency * float64(c.inFlight[pod]+1)
				})
			}
		})},
		{Name: "grpc wrr", New: chooser(newWeighted)},
		{Name: "ideal", New: chooser(func(c *choice) func(time.Duration) int {
			return func(time.Duration) int {
				best, least, ties := 0, math.Inf(1), 0
				for pod := range c.env.Endpoints {
					switch wait := float64(c.env.Outstanding(pod)+1) / c.env.Speed(pod); {
					case wait < least:
						best, least, ties = pod, wait, 1
					case wait == least:
						if ties++; c.env.Rand.IntN(ties) == 0 {
							best = pod
						}
					}
				}
				return best
			}
		})},
	}
}

// choice is a client that only selects a pod.
type choice struct {
	env      sim.Env
	inFlight []int
	next     func(now time.Duration) int
	ended    func(now time.Duration, pod int, took time.Duration) // may be nil
}

// chooser returns a constructor of such clients. rule returns the selection function of one client.
func chooser(rule func(*choice) func(now time.Duration) int) func(time.Duration, sim.Env) sim.Client {
	return func(_ time.Duration, e sim.Env) sim.Client {
		c := &choice{env: e, inFlight: make([]int, e.Endpoints)}
		c.next = rule(c)
		return c
	}
}

func (c *choice) Admit(now time.Duration, a *sim.Attempt) bool {
	a.Endpoint = c.next(now)
	c.inFlight[a.Endpoint]++
	return true
}

func (c *choice) End(now time.Duration, a *sim.Attempt, _ sim.Outcome, took time.Duration) {
	if c.inFlight[a.Endpoint]--; c.ended != nil {
		c.ended(now, a.Endpoint, took)
	}
}

func (c *choice) Retry(time.Duration, *sim.Attempt, sim.Outcome) (time.Duration, bool) {
	return 0, false
}

// better returns the cheaper of two different random pods.
func (c *choice) better(cost func(pod int) float64) int {
	one, other := c.env.Rand.IntN(c.env.Endpoints), c.env.Rand.IntN(c.env.Endpoints-1)
	if other >= one {
		other++
	}
	if cost(other) < cost(one) {
		return other
	}
	return one
}

func newWeighted(c *choice) func(time.Duration) int {
	weights, credit := make([]float64, c.env.Endpoints), make([]float64, c.env.Endpoints)
	for pod := range weights {
		weights[pod], credit[pod] = c.env.Speed(pod), c.env.Speed(pod)*c.env.Rand.Float64()
	}
	var renew func()
	renew = func() {
		for pod := range weights {
			weights[pod] += .1 * (c.env.Speed(pod) - weights[pod])
		}
		c.env.After(time.Second, renew)
	}
	c.env.After(time.Second, renew)
	return func(time.Duration) int {
		best, sum := 0, 0.
		for pod := range credit {
			credit[pod] += weights[pod]
			sum += weights[pod]
			if credit[pod] > credit[best] {
				best = pod
			}
		}
		credit[best] -= sum
		return best
	}
}
