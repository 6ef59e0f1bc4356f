package cats_test

import (
	"fmt"

	"github.com/fairlead/fairlead/proto/cats"
)

// An inventory converts one account's objects, as the API server returns them, into changes to the tables.
func Example() {
	inventory := cats.NewInventory("prod", cats.Options{})
	pod := map[string]any{
		"apiVersion": "v1", "kind": "Pod",
		"metadata": map[string]any{"name": "web-1", "namespace": "shop"},
	}
	for range 2 {
		changes, err := inventory.Put(pod)
		if err != nil {
			fmt.Println(err)
			return
		}
		for _, c := range changes {
			if c.Kind == cats.PutRow && c.Key.Type == "pod" {
				fmt.Println("write", c.Key.Scope, c.Key.Name)
			}
		}
		fmt.Println("put; anything to write:", len(changes) > 0)
	}
	// Output:
	// write shop web-1
	// put; anything to write: true
	// put; anything to write: false
}
