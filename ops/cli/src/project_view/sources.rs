//! Builds the selection that a project file describes.
