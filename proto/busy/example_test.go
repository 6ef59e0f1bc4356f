package busy_test

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/fairlead/fairlead/proto/busy"
)

// A loop counts the time in which it works, and not the time in which it waits for work.
func Example() {
	loop := busy.New("shop", "orders")
	registry := prometheus.NewRegistry()
	registry.MustRegister(loop)

	start := time.Now() // there is work
	loop.Since(start)   // it is done

	families, err := registry.Gather()
	fmt.Println(families[0].GetName(), err)
	// Output: shop_loop_busy_seconds_total <nil>
}
