// SPDX-License-Identifier: Apache-2.0

package rig

import (
	"fmt"
	"os"
	"strconv"
	"strings"
)

const (
	// inotifyLimit limits the inotify instances of one user. All pods of all clusters that run as the same user share
	// them, and an Envoy takes four: with a limit of 128, the 33rd Envoy aborts when it starts. A user namespace does
	// not help, because its instances also count in the namespace that contains it.
	inotifyLimit = "/proc/sys/fs/inotify/max_user_instances"
	// inotifyWanted is enough for 256 Envoys.
	inotifyWanted = 1024
)

// checkLimit returns a message for the user if the limit in a file is low. With raise, it first tries to raise the
// limit. That is the only setting of the machine that a rig ever changes, and it lasts until the machine restarts.
func checkLimit(path string, raise bool) string {
	data, err := os.ReadFile(path)
	if err != nil {
		return ""
	}
	now, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil || now >= inotifyWanted {
		return ""
	}
	if raise && os.WriteFile(path, []byte(strconv.Itoa(inotifyWanted)), 0) == nil {
		return fmt.Sprintf("raised the machine's limit of inotify instances to %d, because each Envoy takes four (to "+
			"undo that, run as root: sysctl fs.inotify.max_user_instances=%d)", inotifyWanted, now)
	}
	return fmt.Sprintf("this machine allows each user %d inotify instances, enough for %d Envoys (to raise the "+
		"limit, run as root: sysctl fs.inotify.max_user_instances=%d)", now, now/4, inotifyWanted)
}
