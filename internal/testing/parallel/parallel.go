// Package parallel lets more tests run at a time than the machine has cores.
package parallel

import (
	"flag"
	"runtime"
	"strconv"
)

// minTests is the number of parallel tests on a machine with few cores.
const minTests = 8

// RaiseDefault raises the default of -parallel, which is the number of cores. Call it from the TestMain of a package
// whose tests mostly wait for the timers of real components. A value on the command line takes precedence.
func RaiseDefault() {
	if err := flag.Set("test.parallel", strconv.Itoa(max(minTests, runtime.GOMAXPROCS(0)))); err != nil {
		panic(err)
	}
}
