package model

// MaxEndpoints is the largest number of endpoints of a service that one member uses.
const MaxEndpoints = 64

// MaxJudged is the largest number of endpoints of a service that its stewards judge. It is higher than
// MaxEndpoints because members may use different ones.
const MaxJudged = 512

// TokenUnit is the number of units in one token.
const TokenUnit = 1 << 20
