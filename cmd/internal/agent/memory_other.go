// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package agent

import (
	"errors"
	"os"
)

func sharedMemory() (*os.File, string, error) { return nil, "", errors.ErrUnsupported }
