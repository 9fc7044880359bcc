// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// sharedMemory creates an empty in-memory file. It returns the file, and a path at which other processes of the same
// user can open it.
func sharedMemory() (*os.File, string, error) {
	self, err := os.Readlink("/proc/self")
	if err != nil {
		return nil, "", err
	}
	fd, err := unix.MemfdCreate("shortcut", unix.MFD_CLOEXEC)
	if err != nil {
		return nil, "", os.NewSyscallError("memfd_create", err)
	}
	return os.NewFile(uintptr(fd), "shortcut"), fmt.Sprintf("/proc/%s/fd/%d", self, fd), nil
}
