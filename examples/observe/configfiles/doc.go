// Package configfiles tests the ways in which docs/reference.md#settings loads settings with viper and koanf.
// It is in this module so that the library depends on neither.
package configfiles
