package model

// Phi is the dimmer: the fraction of first attempts that may be sent, in steps of 1/65535. The
// steps make every member and steward work with the same number.
type Phi uint16

// PhiFull is the phi of a healthy endpoint: every first attempt may be sent.
const PhiFull Phi = 65535

// PhiOf rounds a fraction to a Phi. It limits the fraction to [0, 1] and turns NaN into 1.
func PhiOf(f float64) Phi {
	switch {
	case f >= 1 || f != f:
		return PhiFull
	case f <= 0:
		return 0
	}
	return Phi(f*65535 + .5)
}

// Float returns phi as a fraction.
func (p Phi) Float() float64 { return float64(p) / 65535 }

// Probed is the highest Phi at which an endpoint gets little more than probes.
const Probed = PhiFull / 16

// Share is a probability in steps of 1/255, as members send it to each other.
type Share uint8

// ShareOf rounds a fraction down to a Share, so that limits are kept. It limits the fraction to
// [0, 1] and turns NaN into 0.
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
