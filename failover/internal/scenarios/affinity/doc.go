// Package affinity checks where keyed calls go, under load, through faults and when pods join.
// It has only tests.
package affinity
