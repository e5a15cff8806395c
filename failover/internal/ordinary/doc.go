// Package ordinary has only tests. They check that one kind of request, check or wrapper is not taken
// for evidence about a whole endpoint, and that real faults of the same appearance still count.
package ordinary
