// Package ratelimit parses the rate limit headers of a response. It is independent of the
// transport, and accepts an http.Header as well as gRPC metadata.
//
// It supports these formats:
//
//	RateLimit: "default";r=50;t=30                the IETF draft
//	RateLimit-Policy: "default";q=100;w=60
//	RateLimit: limit=100, remaining=50, reset=30  an older draft
//	RateLimit-Policy: 100;w=60
//	RateLimit-Limit, -Remaining, -Reset           the oldest draft; values such as 100 or 100;w=60
//	X-RateLimit-Limit, X-Rate-Limit-Limit         the convention before the drafts
//	X-RateLimit-Remaining-Tokens                  the unit as a suffix, as OpenAI and others send it
//	X-RateLimit-Remaining-Minute                  the period as a suffix
//	Anthropic-RateLimit-Tokens-Remaining          the provider's name, then the unit before the field
package ratelimit
