package main

import (
	"errors"
	"os"
	"syscall"
	"time"
)

// The stand-in for the busybox image has these two commands, which `make install` runs in its pods. Each is started by
// a script's "#!" line, so the first argument is the script's path.

func sleep(args []string) error {
	if len(args) != 2 {
		return errors.New("usage: sleep SECONDS")
	}
	duration, err := time.ParseDuration(args[1] + "s")
	time.Sleep(duration)
	return err
}

func chroot(args []string) error {
	if len(args) < 3 {
		return errors.New("usage: chroot DIRECTORY PROGRAM [ARGUMENT...]")
	}
	if err := syscall.Chroot(args[1]); err != nil {
		return err
	}
	if err := os.Chdir("/"); err != nil {
		return err
	}
	return syscall.Exec(args[2], args[2:], os.Environ())
}
