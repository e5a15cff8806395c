package overload

import "time"

const ms = time.Millisecond
