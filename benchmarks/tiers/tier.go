//go:build linux

package main

import "fmt"

// A tier is a layer of the application. Each tier calls the next one.
type tier int

const (
	frontend tier = iota
	middle
	leaf
	database
	tierCount
)

var podCount = [...]int{frontend: 3, middle: 2, leaf: 3}

func (t tier) String() string { return [...]string{"frontend", "middle", "leaf", "database"}[t] }

func (t tier) podName(index int) string { return fmt.Sprintf("%s-%d", t, index) }
