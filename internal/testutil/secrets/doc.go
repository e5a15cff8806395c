// Package secrets plants a marker wherever users put secrets, and searches all outputs for it.
package secrets
