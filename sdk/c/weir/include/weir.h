// Weir's SDK for sinks in C. Start with weir/plugin.h.
#pragma once

#include "weir/batch.h"
#include "weir/bytes.h"
#include "weir/change.h"
#include "weir/config.h"
#include "weir/error.h"
#include "weir/files.h"
#include "weir/http.h"
#include "weir/json.h"
#include "weir/log.h"
#include "weir/plugin.h"
#include "weir/schema.h"
#include "weir/sha256.h"
#include "weir/table.h"
#include "weir/tcp.h"
