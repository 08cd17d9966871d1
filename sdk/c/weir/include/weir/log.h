// The host's log. It also takes each line of stdout and stderr.
#pragma once

#include "bytes.h"

#ifdef __cplusplus
extern "C" {
#endif

/// Logs one line. Line breaks in the text become spaces.
WEIR_FORMAT(1) void weir_info(const char *format, ...);

/// Logs one line as a warning, which `weir check --connect` shows too.
WEIR_FORMAT(1) void weir_warn(const char *format, ...);

#ifdef __cplusplus
}
#endif
