package main

import (
	"testing"

	"github.com/fairlead/fairlead/testenv/released"
)

func TestReleasedCommands_StillExist(t *testing.T) {
	released.Check(t, "commands", released.Commands(newRootCommand()))
}
