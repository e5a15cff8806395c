package quotaqueue

import "slices"

// Claims returns the number of claims that the quota keeps.
func (q *Quota) Claims() int { return len(slices.Collect(q.owners.All())) }
