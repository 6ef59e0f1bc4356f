package testenv

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/fairlead/fairlead/testenv/internal/build"
	"github.com/fairlead/fairlead/testenv/internal/process"
)

// archiveTimeout is how long Java may take to write a class archive.
const archiveTimeout = 5 * time.Minute

// ArchiveClasses starts a Clouddriver once and caches a Java class data archive, which halves the time of later starts.
// It does nothing if the archive is already cached, or if Clouddriver targets Java 11, which cannot write one at exit.
func ArchiveClasses(ctx context.Context, release string) error {
	cache, err := build.Open()
	if err != nil {
		return err
	}
	clouddriver, err := cache.ClouddriverOrSameGeneration(ctx, release)
	if err != nil {
		return err
	}
	java, err := cache.JavaFor(ctx, clouddriver.ClassPath, clouddriver.Main)
	if err != nil {
		return err
	}
	if java.TargetsJava11() {
		return nil
	}
	key, err := archiveKey(java.Program, clouddriver)
	if err != nil {
		return err
	}
	_, err = cache.Once(ctx, archiveCacheName, key, func(path string) error {
		return createArchive(ctx, clouddriver.Release, path)
	})
	return err
}

// archiveCacheName is the name of class archives in the build cache.
const archiveCacheName = "class-archive"

// archiveKey returns a cache key that changes whenever Java would reject the existing archive.
func archiveKey(java string, clouddriver *build.Clouddriver) (string, error) {
	program, err := filepath.EvalSymlinks(java)
	if err != nil {
		return "", err
	}
	info, err := os.Stat(program)
	if err != nil {
		return "", err
	}
	return build.Digest(nil, program, info.ModTime().String(), clouddriver.ClassPath)
}

// cachedArchive returns the path of a Clouddriver's class archive, or "" if there is none.
func cachedArchive(cache *build.Cache, java string, clouddriver *build.Clouddriver) string {
	key, err := archiveKey(java, clouddriver)
	if err != nil {
		return ""
	}
	return cache.Lookup(archiveCacheName, key)
}

// createArchive starts and stops a Clouddriver, so that Java writes the archive to path on exit.
func createArchive(ctx context.Context, release, path string) (err error) {
	dir, err := os.MkdirTemp("", "fairlead-archive-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	env, err := Up(ctx, Options{
		Dir: dir, Clouddriver: release, Cluster: EmbeddedCluster, DiesWithParent: true, WithoutKubectl: true,
		JavaArgs: []string{"-XX:ArchiveClassesAtExit=" + path},
	})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, Down(context.WithoutCancel(ctx), dir)) }()
	p, err := env.table.Get("clouddriver")
	if err != nil {
		return err
	}
	if err := p.Stop(ctx, archiveTimeout); err != nil {
		return err
	}
	if _, err := os.Stat(path); err != nil {
		return fmt.Errorf("java wrote no archive of Clouddriver's classes: %w; end of its log:\n%s", err, process.TailLog(p.Log))
	}
	return nil
}
