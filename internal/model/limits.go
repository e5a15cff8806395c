package model

// MaxEndpoints is the largest number of endpoints of a service that one member uses.
const MaxEndpoints = 64

// MaxJudged is the largest number of endpoints of a service that its aggregators evaluate. It is
// higher than MaxEndpoints because members may use different endpoints.
const MaxJudged = 512
