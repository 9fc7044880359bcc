// SPDX-License-Identifier: Apache-2.0

package machine

import (
	"bytes"
	"debug/elf"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"
)

// ShiftClock shifts the wall clock of one process, until restore is called or the process ends. Linux time namespaces
// shift only the monotonic clocks, so ShiftClock patches clock_gettime in the process's private copy of the vDSO.
func ShiftClock(pid int, by time.Duration) (restore func() error, err error) {
	if runtime.GOARCH != "amd64" {
		return nil, errors.New("clocks can be shifted only on amd64: choose other kinds of faults")
	}
	memory, err := os.OpenFile(fmt.Sprintf("/proc/%d/mem", pid), os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	start, vdso, err := readVDSO(pid, memory)
	var entry int64
	if err == nil {
		entry, err = symbolOffset(vdso, "__vdso_clock_gettime")
	}
	if err != nil {
		return nil, errors.Join(err, memory.Close())
	}
	code := shiftedClockCode(by)
	spare := int64(len(vdso) - len(code)) // The mapping ends in padding, or in headers that only linkers read.
	jump := binary.LittleEndian.AppendUint32([]byte{0xe9}, uint32(spare-entry-5))
	restore = func() error {
		_ = patchMemory(pid, memory, start+entry, vdso[entry:entry+5]) // This fails if the process has exited.
		return memory.Close()
	}
	return restore, errors.Join(patchMemory(pid, memory, start+spare, code), patchMemory(pid, memory, start+entry, jump))
}

// shiftedClockCode returns the machine code of a clock_gettime that makes the system call, and adds an offset to
// CLOCK_REALTIME.
func shiftedClockCode(by time.Duration) []byte {
	return slices.Concat(
		[]byte{0xb8, 228, 0, 0, 0}, // mov eax, SYS_clock_gettime
		[]byte{0x0f, 0x05},         // syscall
		[]byte{0x85, 0xff},         // test edi, edi
		[]byte{0x75, 7},            // jnz over the addition
		binary.LittleEndian.AppendUint32([]byte{0x48, 0x81, 0x06}, uint32(by/time.Second)), // add qword [rsi], seconds
		[]byte{0xc3}, // ret
	)
}

// patchMemory suspends a process, writes code to its memory, and resumes it.
func patchMemory(pid int, memory *os.File, at int64, code []byte) error {
	if _, err := memory.ReadAt(make([]byte, 1), at); err != nil {
		return err
	}
	resume, err := Suspend(pid)
	if err != nil {
		return err
	}
	_, err = memory.WriteAt(code, at)
	return errors.Join(err, resume())
}

func readVDSO(pid int, memory *os.File) (start int64, content []byte, err error) {
	maps, err := os.ReadFile(fmt.Sprintf("/proc/%d/maps", pid))
	if err != nil {
		return 0, nil, err
	}
	for line := range strings.Lines(string(maps)) {
		var end int64
		if n, _ := fmt.Sscanf(line, "%x-%x", &start, &end); n == 2 && strings.Contains(line, "[vdso]") {
			content = make([]byte, end-start)
			_, err = memory.ReadAt(content, start)
			return start, content, err
		}
	}
	return 0, nil, fmt.Errorf("process %d has no vDSO", pid)
}

// symbolOffset returns the offset of a function in the vDSO.
func symbolOffset(vdso []byte, name string) (int64, error) {
	f, err := elf.NewFile(bytes.NewReader(vdso))
	if err != nil {
		return 0, fmt.Errorf("reading the vDSO: %w", err)
	}
	symbols, err := f.DynamicSymbols()
	for _, s := range symbols {
		if s.Name == name {
			return int64(s.Value), nil
		}
	}
	return 0, errors.Join(err, fmt.Errorf("the vDSO has no %s", name))
}
