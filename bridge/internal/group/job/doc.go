// Package job runs the background work of groups, and limits its progress lines.
package job
