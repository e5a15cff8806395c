// Package inspect defines the values that the other packages report: the status of a [Service] and of each
// [Endpoint], the [Culprit] and [RootCause] of failures, an [Incident], and an operator's [Override].
//
//	status := group.Status()
//	if status.Impact == inspect.ImpactFailing {
//		log.Print(status.Summary)
//	}
//
// The log, the metrics and the console are made from the same values. Their JSON keys, and the words of the
// types that are strings, do not change between releases.
//
// Fields have the names that the program has given to its endpoints, which may be addresses with secrets.
// The JSON and the text of a value mask those. A struct that embeds a value inherits its MarshalJSON
// method, so give such a field a name.
//
// The package imports only the standard library, so a program that reads stored incident records needs no other.
package inspect
