// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

const diskSize = "256M"

// Disk is a mount point with an ext4 file system on a loop device.
type Disk struct {
	// Dir is the mount point as seen by processes that run on a Host. The test process must use Path instead.
	Dir string

	m     *Machine
	image Image
}

// Image is the path of a file that holds the contents of a disk.
type Image string

// NewDisk returns an empty disk.
func (m *Machine) NewDisk() (*Disk, error) {
	d := &Disk{m: m, Dir: filepath.Join(m.diskDir, m.uniqueName("disk"))}
	if err := os.Mkdir(d.Path(), 0o700); err != nil {
		return nil, err
	}
	return d, d.format()
}

// Path returns the path at which the test process can access a file on the disk.
func (d *Disk) Path(elements ...string) string {
	return filepath.Join(append([]string{d.m.root, d.Dir}, elements...)...)
}

func (d *Disk) format() error {
	image := filepath.Join(d.m.diskDir, d.m.uniqueName("image"))
	if err := d.m.run("mkfs.ext4", "-q", "-b", "4096", "-m", "0", "-N", "512", image, diskSize); err != nil {
		return err
	}
	return d.mount(Image(image))
}

func (d *Disk) mount(image Image) error {
	d.image = image
	return retry(func() error { return d.m.run("mount", "-o", "loop,errors=remount-ro", string(image), d.Dir) })
}

func (d *Disk) unmount() error { return retry(func() error { return d.m.run("umount", d.Dir) }) }

// retry repeats a step with backoff until it succeeds, for a few seconds. Disks can be busy for a moment: a forked
// child holds this process's open files until it calls exec, and the kernel releases loop devices in the background.
func retry(step func() error) (err error) {
	for pause := 10 * time.Millisecond; pause < 5*time.Second; pause *= 2 {
		if err = step(); err == nil {
			break
		}
		time.Sleep(pause)
	}
	return err
}

// Close discards the disk. No process may be using the disk, as for all methods that unmount it.
func (d *Disk) Close() error { return errors.Join(d.unmount(), os.Remove(d.m.root+string(d.image))) }

// Wipe replaces the disk by an empty one.
func (d *Disk) Wipe() error {
	if err := errors.Join(d.Close(), d.format()); err != nil {
		return err
	}
	if entries, err := os.ReadDir(d.Path()); err != nil || len(entries) != 1 { // An empty disk has only lost+found.
		return fmt.Errorf("the wiped disk has %d files (%v)", len(entries), err)
	}
	return nil
}

// Remount unmounts the disk and mounts it again, which ends the effects of Abort and Shutdown.
func (d *Disk) Remount() error { return errors.Join(d.unmount(), d.mount(d.image), d.tryWrite()) }

// Copy returns an image of the disk's current contents, like a snapshot of a volume in use.
func (d *Disk) Copy() (Image, error) {
	thaw, err := d.Freeze()
	if err != nil {
		return "", err
	}
	to := filepath.Join(d.m.diskDir, d.m.uniqueName("image"))
	return Image(to), errors.Join(d.m.run("cp", "--sparse=always", string(d.image), to), thaw())
}

// Restore replaces the disk's contents with an image from Copy.
func (d *Disk) Restore(from Image) error { return errors.Join(d.Close(), d.mount(from)) }

// Swap exchanges the contents of two disks.
func (d *Disk) Swap(other *Disk) error {
	mine, theirs := d.image, other.image
	return errors.Join(d.unmount(), other.unmount(), d.mount(theirs), other.mount(mine))
}

// tryWrite writes a block to a new file, syncs it, and removes the file.
func (d *Disk) tryWrite() error {
	f, err := os.CreateTemp(d.Path(), "probe")
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 1<<16))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(f.Name()))
}

// expectWriteError returns an error unless a write to the disk fails with one of the given errnos.
func (d *Disk) expectWriteError(reasons ...syscall.Errno) error {
	err := d.tryWrite()
	for _, reason := range reasons {
		if errors.Is(err, reason) {
			return nil
		}
	}
	return fmt.Errorf("a write to the disk gives %v, want %v", err, reasons)
}

// Fill occupies all free space on the disk until free is called.
func (d *Disk) Fill() (free func() error, err error) {
	f, err := os.Create(d.Path("ballast"))
	if err != nil {
		return nil, err
	}
	// The write commits the journal. Otherwise a power cut in the next trial would bring the ballast back.
	free = func() error { return errors.Join(os.Remove(f.Name()), retry(d.tryWrite)) }
	var size int64
	err = retry(func() error { // the file system may release blocks a moment later
		for step := int64(64 << 20); step >= 4096; {
			if unix.Fallocate(int(f.Fd()), 0, size, step) == nil {
				size += step
			} else {
				step /= 2
			}
		}
		return d.expectWriteError(unix.ENOSPC)
	})
	return free, errors.Join(err, f.Close())
}

// Abort makes the file system read-only, as ext4 does after an error.
func (d *Disk) Abort() error {
	err := d.m.inNamespaces(d.m.router, func() error { return unix.Mount("", d.Dir, "", unix.MS_REMOUNT, "abort") })
	// Some kernels fail the remount even though the abort has worked.
	if failure := d.expectWriteError(unix.EROFS); failure != nil {
		return errors.Join(err, failure)
	}
	return nil
}

// Shutdown simulates a power failure. It discards unsynced data, and makes all further access to the disk fail.
func (d *Disk) Shutdown() error {
	const shutdown, withoutFlush = 0x8004587d, 2 // EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH
	f, err := os.Open(d.Path())
	if err != nil {
		return err
	}
	return errors.Join(unix.IoctlSetPointerInt(int(f.Fd()), shutdown, withoutFlush), f.Close(),
		d.expectWriteError(unix.EIO, unix.EROFS))
}

// freezeScript freezes a disk, and thaws it when stdin is closed. Otherwise, if this process died, the frozen disk and
// all processes blocked on it would stay around.
const freezeScript = `fsfreeze --freeze "$0" || exit; echo frozen; read _; exec fsfreeze --unfreeze "$0"`

// Freeze blocks all writes until thaw is called.
func (d *Disk) Freeze() (thaw func() error, err error) {
	cmd := exec.Command("sh", "-c", freezeScript, d.Dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	var in io.WriteCloser
	var out io.Reader
	if in, err = cmd.StdinPipe(); err == nil {
		out, err = cmd.StdoutPipe()
	}
	if err == nil {
		err = d.m.inNamespaces(d.m.router, cmd.Start)
	}
	if err != nil {
		return nil, err
	}
	if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
		return nil, fmt.Errorf("freezing a disk: %w", errors.Join(err, cmd.Wait()))
	}
	written := make(chan error, 1)
	go func() { written <- d.tryWrite() }()
	select {
	case err := <-written:
		return nil, errors.Join(fmt.Errorf("a write to a frozen disk has returned (%v)", err), in.Close(), cmd.Wait())
	case <-time.After(50 * time.Millisecond):
		return func() error { return errors.Join(in.Close(), cmd.Wait(), <-written) }, nil
	}
}
