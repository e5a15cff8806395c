// Package model holds the words that the parts of the library share: what a member counts about an
// endpoint, what the cluster and operators advise about it, on what evidence, and within which limits.
//
// It sits below everything else and knows neither calls nor a cluster. Package board is where those meet.
package model
