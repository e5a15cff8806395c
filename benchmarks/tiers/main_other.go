//go:build !linux

package main

import "log"

func main() { log.Fatal("tiers: this benchmark needs Linux") }
