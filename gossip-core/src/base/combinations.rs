//! Lets a unit test go through all combinations of some values.

/// The choices of one combination. A later choice may depend on earlier ones, which leaves out impossible combinations.
#[derive(Debug, Default)]
pub(crate) struct Choices {
    /// For each choice, the index of its value and the number of its values.
    made: Vec<(usize, usize)>,
    next: usize,
}

impl Choices {
    pub(crate) fn of<T: Copy>(&mut self, values: &[T]) -> T {
        if self.next == self.made.len() {
            self.made.push((0, values.len()));
        }
        self.next += 1;
        values[self.made[self.next - 1].0]
    }

    pub(crate) fn flag(&mut self) -> bool {
        self.of(&[false, true])
    }
}

/// Calls `test` once for each combination of the choices that it makes.
pub(crate) fn for_each(mut test: impl FnMut(&mut Choices)) {
    let mut choices = Choices::default();
    loop {
        choices.next = 0;
        test(&mut choices);
        while choices.made.pop_if(|(index, count)| *index + 1 == *count).is_some() {}
        let Some((index, _)) = choices.made.last_mut() else { return };
        *index += 1;
    }
}

#[test]
fn each_possible_combination_comes_once() {
    let mut seen = Vec::new();

    for_each(|choose| seen.push(if choose.flag() { choose.of(&[1, 2, 3]) } else { 0 }));

    assert_eq!(seen, [0, 1, 2, 3]);
}
