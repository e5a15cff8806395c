package model

// Ratio is a fraction from 0 to 1 in steps of 1/65535, mainly used for the admit ratio: the
// fraction of first attempts that may be sent. The fixed-point form ensures that all members and
// aggregators work with exactly the same number.
type Ratio uint16

// AdmitAll is the Ratio 1, the admit ratio of a healthy endpoint.
const AdmitAll Ratio = 65535

// RatioOf rounds a fraction to a Ratio. It clamps the fraction to [0, 1] and turns NaN into 1.
func RatioOf(f float64) Ratio {
	switch {
	case f >= 1 || f != f:
		return AdmitAll
	case f <= 0:
		return 0
	}
	return Ratio(f*65535 + .5)
}

// Float returns the ratio as a fraction.
func (p Ratio) Float() float64 { return float64(p) / 65535 }

// ProbeRatio is the admit ratio at or below which an endpoint receives little more than probes.
const ProbeRatio = AdmitAll / 16

// Share is a probability in steps of 1/255, which is its form in members' messages.
type Share uint8

// ShareOf rounds a fraction down to a Share, so that rounding never exceeds a limit. It clamps the
// fraction to [0, 1] and turns NaN into 0.
func ShareOf(f float64) Share {
	switch {
	case f >= 1:
		return 255
	case f > 0:
		return Share(f * 255)
	}
	return 0
}

// Float returns the share as a fraction.
func (s Share) Float() float64 { return float64(s) / 255 }
