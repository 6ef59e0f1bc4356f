package busy_test

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/proto/busy"
)

// A loop counts the time that it spends working, but not the time that it waits for work.
func Example() {
	loop := busy.New("shop", "orders")
	registry := prometheus.NewRegistry()
	registry.MustRegister(loop)

	start := time.Now() // work starts
	loop.Since(start)   // work is done

	families, err := registry.Gather()
	fmt.Println(families[0].GetName(), err)
	// Output: shop_loop_busy_seconds_total <nil>
}
