package diagnostics

import "time"

// History is what has happened at the endpoints that this process uses.
type History struct {
	Series  []Series // sorted by service and endpoint
	Without int      // number of endpoints without a history, because 256 others have one
}

// Series is the history of one endpoint, with one point for each second, the oldest first.
type Series struct {
	Service, Endpoint string
	Points            []Point
}

// Point is what happened at an endpoint within about a second. Rates are per second.
type Point struct {
	At         time.Time // end of that second
	AdmitRatio float64   // admit ratio at that time; 0 unless the local breaker is closed

	Wanted   float64 // first attempts of this process, including throttled ones
	OK       float64 // attempts of this process that succeeded
	Failed   float64 // attempts of this process that failed
	Rejected float64 // first attempts of this process that were not sent to this endpoint
	Retries  float64 // retries among the attempts of this process
	Demand   float64 // first attempts of the whole cluster; 0 while unknown
}
