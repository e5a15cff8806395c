// Package ratelimit reads what servers say about their rate limits in the headers of a response. It knows no transport: it takes
// an http.Header as well as the metadata of gRPC.
//
// Servers write these headers in many ways. Those that it reads:
//
//	RateLimit: "default";r=50;t=30                   the IETF's draft, with RateLimit-Policy: "default";q=100;w=60
//	RateLimit: limit=100, remaining=50, reset=30     its older form, with RateLimit-Policy: 100;w=60
//	RateLimit-Limit, -Remaining, -Reset              the oldest form, with values such as 100 or 100;w=60
//	X-RateLimit-Limit, X-Rate-Limit-Limit            the same before it was a draft
//	X-RateLimit-Remaining-Tokens                     what is counted stands behind, as OpenAI and many others write it
//	X-RateLimit-Remaining-Minute                     the time that the limit is for
//	Anthropic-RateLimit-Tokens-Remaining             what is counted stands before, and somebody's name too
package ratelimit
