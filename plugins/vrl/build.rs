//! Enlarges the stack: VRL's compiler needs several KiB for each level that `src/nesting.rs`
//! allows.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-link-arg=-zstack-size={}", 8 << 20);
}
