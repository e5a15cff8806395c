package attempts

// MaxDoubtfulRefusals is how often a call that must not run twice is sent to servers that respond
// with a doubtful refusal. HTTP/2's REFUSED_STREAM promises that a request was not processed, but
// HAProxy 2.6 also sends it after a handler has run and crashed. The limit is what net/http sends
// within 10 s. A lower one would lose calls whose refusals are true, and that could fail over.
const MaxDoubtfulRefusals = 5
