package logs_test

import (
	"fmt"
	"strings"

	"github.com/fairlead/fairlead/proto/logs"
)

// A logger's level can be changed at run time.
func Example() {
	var out strings.Builder
	log := logs.New(&out, logs.Options{Text: true})
	log.Debug("not written")
	if _, err := logs.ControlOf(log).SetLevel("debug"); err != nil {
		log.Error("the level stays", "error", err)
	}
	log.Debug("written", "account", "prod")
	_, line, _ := strings.Cut(out.String(), " ") // strip the timestamp
	fmt.Print(line)
	// Output: level=DEBUG msg=written account=prod
}
