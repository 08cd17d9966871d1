//! Parquet's hybrid of run lengths and bit packing, for levels and for the indexes into a
//! dictionary.

/// Numbers are packed in groups of this many.
const GROUP: usize = 8;
/// The most groups behind one header that Java's writer makes, and so all readers take.
const MAX_GROUPS: usize = 63;

/// The bits that numbers up to this one need.
pub(super) fn bits(most: u32) -> u32 {
    u32::BITS - most.leading_zeros()
}

/// With their length before them. A column whose levels are all 0 has none.
pub(super) fn write_levels(levels: &[u8], most: i16, out: &mut Vec<u8>) {
    if most > 0 {
        let mut runs = Vec::new();
        write(levels, bits(most as u32), &mut runs);
        out.extend((runs.len() as u32).to_le_bytes().into_iter().chain(runs));
    }
}

pub(super) fn write<N: Copy + PartialEq + Into<u32>>(
    mut numbers: &[N],
    bits: u32,
    out: &mut Vec<u8>,
) {
    // A last group that is not whole is always packed.
    let is_run_of = |group: &[N; GROUP], first: &N| {
        group
            .iter()
            .fold(true, |is_run, number| is_run & (number == first))
    };
    while let Some(first) = numbers.first() {
        let whole = numbers.as_chunks::<GROUP>().0.iter();
        let run = whole
            .clone()
            .take(MAX_GROUPS)
            .position(|group @ [first, ..]| is_run_of(group, first));
        let count = match run.unwrap_or(numbers.len().div_ceil(GROUP).min(MAX_GROUPS)) {
            0 => {
                let count = whole.take_while(|group| is_run_of(group, first)).count() * GROUP;
                write_header(count << 1, out);
                out.extend(
                    (*first)
                        .into()
                        .to_le_bytes()
                        .into_iter()
                        .take(bits.div_ceil(8) as usize),
                );
                count
            }
            groups => {
                write_header(groups << 1 | 1, out);
                pack(numbers.get(..groups * GROUP).unwrap_or(numbers), bits, out);
                groups * GROUP
            }
        };
        numbers = numbers.get(count..).unwrap_or_default();
    }
}

/// The lowest bits come first, and zeros fill the last group.
pub(super) fn pack<N: Copy + Into<u32>>(numbers: &[N], bits: u32, out: &mut Vec<u8>) {
    let end = out.len() + numbers.len().div_ceil(GROUP) * bits as usize;
    let mut word = 0_u64;
    let mut used = 0;
    // A group of small numbers fits one word.
    let (groups, rest) = if bits <= u8::BITS {
        numbers.as_chunks::<GROUP>()
    } else {
        (&[][..], numbers)
    };
    for group in groups {
        let end = out.len() + bits as usize;
        out.extend(
            group
                .iter()
                .rev()
                .fold(0, |word, number| word << bits | u64::from((*number).into()))
                .to_le_bytes(),
        );
        out.truncate(end);
    }
    for number in rest {
        (word, used) = (word | u64::from((*number).into()) << used, used + bits);
        if used >= u32::BITS {
            out.extend((word as u32).to_le_bytes());
            (word, used) = (word >> u32::BITS, used - u32::BITS);
        }
    }
    out.extend(word.to_le_bytes());
    out.resize(end, 0);
}

fn write_header(mut number: usize, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
        number >>= 7;
    }
    out.push(number as u8);
}
