//! The functions that a program may call. `vrl::stdlib::all` would link the others too.

use vrl::compiler::Function;
use vrl::stdlib;

use crate::guard::{self, Guard};
use crate::wrapped::Wrapped;
use crate::{drops, exists, length, nginx, syslog};

macro_rules! boxed {
    ($($name:ident),*) => { vec![$(Box::new(stdlib::$name)),*] };
}

pub(crate) fn all() -> Vec<Box<dyn Function>> {
    let mut all: Vec<Box<dyn Function>> = boxed! {
        Abs, Append, Array, Assert, AssertEq, BaseName, Boolean, Camelcase, Ceil, Chunks, CommunityID, Compact, Contains,
        ContainsAll, Crc, DecodeBase16, DecodeBase64, DecodeCharset, DecodeGzip, DecodeLz4, DecodeMimeQ, DecodePercent,
        DecodePunycode, DecodeSnappy, DecodeZlib, DirName, Downcase, EncodeBase16, EncodeBase64, EncodeCharset, EncodeCsv,
        EncodeGzip, EncodeJson, EncodeKeyValue, EncodeLogfmt, EncodeLz4, EncodePercent, EncodePunycode, EncodeSnappy, EncodeZlib,
        EndsWith, Filter, Find, Flatten, Float, Floor, ForEach, FormatInt, FormatNumber, FormatTimestamp, FromEntries,
        FromUnixTimestamp, Get, Haversine, Hmac, Includes, Integer, IpAton, IpCidrContains, IpNtoa, IpNtop, IpPton, IpSubnet,
        IpToIpv6, Ipv6ToIpV4, IsArray, IsBoolean, IsEmpty, IsFloat, IsInteger, IsIpv4, IsIpv6, IsJson, IsNull, IsNullish,
        IsObject, IsRegex, IsString, IsTimestamp, Join, Kebabcase, Keys, Log10, MapKeys, MapValues, Match, MatchAny,
        MatchArray, Md5, Merge, Mod, Object, ObjectFromArray, ParseApacheLog, ParseAwsAlbLog,
        ParseAwsCloudWatchLogSubscriptionMessage, ParseAwsVpcFlowLog, ParseBytes, ParseCef, ParseCommonLog, ParseCsv,
        ParseDuration, ParseFloat, ParseGlog, ParseInfluxDB, ParseInt, ParseKeyValue, ParseLogFmt,
        ParseQueryString, ParseRegex, ParseRegexAll, ParseTimestamp, ParseTokens, ParseUrl, Pascalcase, Pop, Pow, Push, Range,
        Redact, Remove, Replace, ReplaceWith, Round, ScreamingSnakecase, Seahash, Sha1, Sha2, Sha3, Sieve, Slice, Snakecase,
        Split, SplitPath, StartsWith, String, StripAnsiEscapeCodes, StripWhitespace, Strlen, TagTypesExternally, Tally,
        TallyValue, Timestamp, ToBool, ToEntries, ToFloat, ToInt, ToRegex, ToString, ToSyslogFacility, ToSyslogFacilityCode,
        ToSyslogLevel, ToSyslogSeverity, ToUnixTimestamp, Truncate, TypeDef, Unique, Unnest, Upcase, UuidFromFriendlyId, Values,
        Xxhash, Zip
    };
    all.push(Box::new(Wrapped(stdlib::Del, drops::WithoutReading)));
    all.push(Box::new(Wrapped(stdlib::Exists, exists::WithoutReading)));
    all.push(Box::new(Wrapped(stdlib::Length, length::WithoutDecoding)));
    all.push(Box::new(Wrapped(
        stdlib::ParseJson,
        Guard(guard::exact_json),
    )));
    all.push(Box::new(Wrapped(
        stdlib::ParseNginxLog,
        nginx::WithShortcut,
    )));
    all.push(Box::new(Wrapped(stdlib::ParseSyslog, syslog::WithoutClock)));
    all.push(Box::new(Wrapped(stdlib::Set, Guard(guard::short_path))));
    all.push(Box::new(Wrapped(
        stdlib::Unflatten,
        Guard(guard::short_keys),
    )));
    all
}

pub(crate) fn why_left_out(name: &str) -> Option<&'static str> {
    Some(match name {
        "now" => {
            "a record that is read again must produce the same output; take the time from the \
             record, as in `parse_timestamp!(.created, \"%+\")`, or let the target add it, as with \
             a column's default"
        }
        "uuid_v4" | "uuid_v7" | "random_bytes" => {
            "a record that is read again must produce the same output; derive an id from the \
             fields that identify the record, as in `md5(encode_json([.shop, .order]))`"
        }
        "random_bool" | "random_float" | "random_int" => {
            "a record that is read again must produce the same output; use a hash of the record, \
             as in `mod(seahash(encode_json(.)), 10) == 0` for a tenth of the records"
        }
        "parse_linux_authorization" => {
            "it needs the current year; use `parse_syslog`, which reads the same lines"
        }
        "parse_klog" => "it needs the current year; use `parse_regex`",
        "shannon_entropy" => {
            "its result can change, and a record that is read again must produce the same output"
        }
        "dns_lookup"
        | "reverse_dns"
        | "http_request"
        | "get_env_var"
        | "get_hostname"
        | "get_timezone_name"
        | "encode_proto"
        | "parse_proto"
        | "parse_etld"
        | "validate_json_schema" => "a step has no access to the network, files or the environment",
        "parse_grok" | "parse_groks" => "it needs a C library; use `parse_regex`",
        "encode_zstd" | "decode_zstd" => "it needs a C library",
        "log" => "VRL does not support it in WebAssembly; try the program with `weir run --dry`",
        "parse_xml" | "parse_ruby_hash" | "parse_yaml" | "parse_cbor" | "match_datadog_query" => {
            "Weir cannot check its input for deep nesting and long numbers"
        }
        "parse_user_agent" | "encrypt" | "decrypt" | "encrypt_ip" | "decrypt_ip" => {
            "its size would slow the start of every program"
        }
        _ => return None,
    })
}
