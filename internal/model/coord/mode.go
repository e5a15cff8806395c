package coord

import "github.com/murmuration-go/murmuration/inspect"

// LastMode is the last retry mode that this build knows.
const LastMode = inspect.RetryNone
