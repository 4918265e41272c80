//! Reads what earlier releases stored. That data never changes, and so neither does the meaning of this code.

pub mod promotion_reads;
