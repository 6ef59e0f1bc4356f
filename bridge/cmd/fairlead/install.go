package main

import "github.com/spf13/cobra"

func installCommand(*options) *cobra.Command {
	return &cobra.Command{Use: "install", Short: "Write the files that install the plugin and the bridge"}
}
