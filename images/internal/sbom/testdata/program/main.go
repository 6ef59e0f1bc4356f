// Command program depends on one module.
package main

import "golang.org/x/sync/errgroup"

func main() { _ = new(errgroup.Group).Wait() }
