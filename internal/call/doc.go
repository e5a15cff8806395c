// Package call decides what follows a failed or rejected attempt, and waits for it. retry.Do,
// Breaker.Do, failover.Group and the simulator all use it. docs/contract.md states its rules.
//
//	Settings ──Resolve──> Limits ─┐
//	attempts.Result ──Record──> State ──Plan──> Step ──Loop.Next──> the next attempt, or an error
//	                       View ──┘
//
// The core is pure: limits.go, count.go, state.go, plan.go, delays.go and queuerequest.go read no
// clock and take no token.
// The shell carries out a Step: loop.go drives Plan, wait.go is the only place where a call
// waits between attempts, and budget.go pays. If the budget or the queue refuses a Step, the shell
// notes that in the State and calls Plan again.
package call
