// Package scenarios has only tests. They run groups and clusters through outages and overloads, in
// virtual time. The tests of a single option or rule are beside its code.
package scenarios
