package priority_test

import (
	"context"
	"fmt"

	"github.com/murmuration-go/murmuration/retry/priority"
)

func ExampleWith() {
	checkout := priority.With(context.Background(), priority.CriticalPlus)
	suggestions := priority.With(context.Background(), priority.Sheddable)
	fmt.Println(priority.Of(checkout), priority.Of(suggestions), priority.Of(context.Background()))
	// Output: critical-plus sheddable critical
}

// Calls for the same user are admitted or shed together.
func ExampleForUser() {
	ctx := priority.With(context.Background(), priority.SheddablePlus)
	ctx = priority.ForUser(ctx, "user-1234")
	fmt.Println(priority.Of(ctx)) // ForUser does not change the class
	// Output: sheddable-plus
}
