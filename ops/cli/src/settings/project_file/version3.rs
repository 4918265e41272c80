//! The settings that version 3 of the project file adds.
