package criticality

// Turn says when it is a user's turn where only a part of the calls of a class may go: those with a low one go. All calls
// of a user have the same, so they go or are refused together. 0 stands for calls that have none.
type Turn uint16

const turns = 1<<16 - 1

// DrawnTurn returns a turn for a user of whom nothing is known. r is uniformly random.
func DrawnTurn(r uint32) Turn { return Turn(r%turns) + 1 }

// Unit returns the turn as a number in [0, 1), or r if there is none.
func (t Turn) Unit(r float64) float64 {
	if t == 0 {
		return r
	}
	return float64(t-1) / turns
}
